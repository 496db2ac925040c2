// The TypeScript caller of `npm run bench -- libraries`.
import { RollcallClient } from '../../../src/client/client.ts';

const [service = '', url = '', calls, rounds] = process.argv.slice(2);
const warmUpRounds = 5;
const client = RollcallClient.fromEnvironment();

async function timeOf(call: () => Promise<Response>): Promise<number> {
  const startMs = performance.now();
  for (let i = 0; i < Number(calls); i++) await (await call()).text();
  return performance.now() - startMs;
}

for (let round = -warmUpRounds; round < Number(rounds); round++) {
  const libraryMs = await timeOf(() => client.fetch(service, '/'));
  const fixedMs = await timeOf(() => fetch(url));
  if (round >= 0) process.stdout.write(`${JSON.stringify({ libraryMs, fixedMs })}\n`);
}
client.close();
