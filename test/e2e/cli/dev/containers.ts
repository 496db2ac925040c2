// Runs `dev --listen` and a gateway as in a Compose network, and prints what a neighbour sees as JSON. Needs its own
// network and mount namespaces: see dev.test.ts.
import { execFileSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { decode, encode } from 'dns-packet';
import { devDocument, RollcallProcess } from '../../../kit/support/cli/rollcall-process.ts';

const [own, neighbour, stranger] = ['10.9.0.1', '10.9.0.2', '198.51.100.7'];
const folder = mkdtempSync(join(tmpdir(), 'rollcall-containers-'));
for (const [name, text] of Object.entries({ hosts: `${own} rollcall\n`, 'resolv.conf': 'nameserver 127.0.0.11\n' })) {
  writeFileSync(join(folder, name), text);
  execFileSync('mount', ['--bind', join(folder, name), `/etc/${name}`]);
}
execFileSync('sh', ['-c', 'ip link add eth0 type veth peer name eth1 && ip link set eth0 up && ip link set eth1 up']);
for (const address of [own, neighbour, stranger]) execFileSync('ip', ['addr', 'add', `${address}/24`, 'dev', 'eth0']);

const upstream = createSocket('udp4').on('message', (bytes, from) => {
  const { id, questions = [] } = decode(bytes);
  const answers = questions.map(({ name }) => ({ type: 'A' as const, name, data: '10.1.1.1' }));
  upstream.send(encode({ type: 'response', id, questions, answers }), from.port, from.address);
});
await once(upstream.bind(53, '127.0.0.11'), 'listening');
const web = createServer((_, response) => response.end('hello')).listen(8080, neighbour);

const started: RollcallProcess[] = [];
const data = join(folder, 'data');
const credentials = { ROLLCALL_CA: join(data, 'access/ca.crt'), ROLLCALL_TOKEN_FILE: join(data, 'access/token') };
function rollcall(words: string, variables: Readonly<Record<string, string>> = credentials): RollcallProcess {
  const process = new RollcallProcess(words.split(' '), { ROLLCALL_SERVER: 'rollcall:7400', ...variables });
  started.push(process);
  return process;
}

async function outputOf(words: string): Promise<string> {
  const command = rollcall(words);
  await command.exitCode;
  return command.stdout;
}

function resolve(name: string, from: string, timeout: number = 60_000): Promise<unknown> {
  const resolver = new Resolver({ timeout, tries: 1 });
  resolver.setServers([own]);
  resolver.setLocalAddress(from);
  return resolver.resolve4(name).catch((error: NodeJS.ErrnoException) => error.code);
}

try {
  const start = `dev --listen ${own} --data ${data} --output json`;
  const first = rollcall(start);
  await first.says(devDocument);
  const token = readFileSync(credentials.ROLLCALL_TOKEN_FILE, 'utf8').trim();
  await outputOf('config set password hunter2 --secret');
  // The token of the first start stays valid.
  await first.kill();
  const dev = rollcall(start);
  await dev.says(devDocument);
  const statusOf = async (path: string, headers: Record<string, string> = {}): Promise<number> =>
    (await fetch(`http://rollcall:7403/${path}`, { headers: { origin: 'http://rollcall:7403', ...headers } })).status;
  await rollcall('gateway --listen 0.0.0.0:7404 --anonymous --all-services').says('serves');
  await outputOf(`register web --id a --endpoint main=http://${neighbour}:8080 --ttl 10m`);
  const seen = {
    ready: JSON.parse(devDocument.exec(dev.stdout)?.[0] ?? ''),
    stderr: dev.stderr,
    members: await outputOf('cluster status --output json'),
    api: await statusOf('v1/kv/password', { authorization: `Bearer ${token}` }),
    page: await statusOf('ui/'),
    withoutToken: [
      await statusOf('v1/kv/password'),
      await rollcall('config get password --reveal', {}).exitCode,
      await rollcall('config get password --reveal', { ROLLCALL_CA: credentials.ROLLCALL_CA }).exitCode,
    ],
    problems: await outputOf('problems'),
    call: await (await fetch('http://rollcall:7404/web/')).text(),
    names: {
      own: await resolve('web.service.rollcall', neighbour),
      outside: await resolve('shop.example', neighbour),
      ofStranger: await resolve('shop.example', stranger, 500),
    },
  };
  console.log(JSON.stringify(seen));
} finally {
  await Promise.all(started.map((each) => each.kill()));
  rmSync(folder, { recursive: true });
  upstream.close();
  web.close().closeAllConnections();
}
