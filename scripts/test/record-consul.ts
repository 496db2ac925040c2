// Replays the requests in FILE against a Consul server, and saves the responses in FILE:
//
//   record-consul.ts URL FILE
//
// The server must be empty, and its node must be called `dev`, as a member of `rollcall dev` is. Format the file then.
import { readFileSync, writeFileSync } from 'node:fs';
import { type Call, play } from '../../test/kit/processes/recorded-calls.ts';

const [url = '', file = ''] = process.argv.slice(2);
const calls = JSON.parse(readFileSync(file, 'utf8')) as readonly Call[];
const responses = await play(url, calls);
const recorded = calls.map((call, i) => ({ ...call, answer: responses[i] }));
writeFileSync(file, JSON.stringify(recorded));
