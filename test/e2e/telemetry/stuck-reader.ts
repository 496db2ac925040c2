// Logs far more than its reader consumes, then exits. Run by log-destination.test.ts; reports on the other descriptor.
import { writeSync } from 'node:fs';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { openLog } from '../../../src/daemon/telemetry/logger.ts';

const clock = new SystemClock();
const log = openLog({ level: 'info', format: 'json', memberId: 'a', clock, descriptor: 2 });
const filler = 'x'.repeat(1_000);
const lines = 20_000;
const graceMs = Number(process.argv[2]);
for (let i = 0; i < lines; i++) log.logger.info({ i, filler }, 'a line');
// Never fires if a write blocks the event loop.
clock.setTimer(50, () => {
  void log.close(graceMs).then(() => {
    writeSync(1, JSON.stringify({ dropped: log.droppedLines() }));
    process.exit(0);
  });
});
