// Starts `rollcall dev --port 0` with barely enough ephemeral ports, and prints its addresses. Needs its own network
// namespace: see dev.test.ts.
import { writeFileSync } from 'node:fs';
import { devDocument, RollcallProcess } from '../../../kit/support/cli/rollcall-process.ts';

writeFileSync('/proc/sys/net/ipv4/ip_local_port_range', '40000 40005');
const dev = new RollcallProcess(['dev', '--port', '0', '--output', 'json']);
try {
  await dev.says(devDocument);
  console.log(dev.stdout);
} finally {
  await dev.kill();
}
