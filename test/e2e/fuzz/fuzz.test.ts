// The corpus, and two thousand requests of a fixed seed, against a real member: no crash, every answer typed, and
// nothing left behind. scripts/test/fuzz.ts sends the same by the million to three members.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { planMembers } from '../../kit/cluster/member-plan.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import type { World } from '../../kit/fuzz/cases.ts';
import { callCases } from '../../kit/fuzz/call-cases.ts';
import { Draw } from '../../kit/fuzz/draw.ts';
import { FuzzRun, withoutChecks } from '../../kit/fuzz/fuzz-run.ts';
import { misuseCases } from '../../kit/fuzz/misuse-cases.ts';
import { sumOf } from '../../kit/fuzz/vitals.ts';
import { FuzzWorld } from '../../kit/fuzz/world.ts';
import { must } from '../../../src/base/assert.ts';
import { corpus } from './corpus.ts';

const seed = 20_261_121 % 2 ** 21;
let directory: string;
let cluster: Cluster;
let run: FuzzRun;
let stopping = false;
const breaches: string[] = [];

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'rollcall-fuzz-'));
  const onExit = (id: string, code: number | null): void => {
    if (stopping) return;
    run.stop();
    breaches.push(`member ${id} ended (${code}); its last words: ${cluster.logTail(id, 2)}`);
  };
  cluster = new Cluster({ directory, members: await planMembers(1), configuration: withoutChecks, onExit });
  cluster.startAll();
  await cluster.leader(50_000);
  const onBreach = (text: string): void => void breaches.push(text);
  run = new FuzzRun({ targets: cluster.members, corpus, seed, lanes: 48, kinds: 'all', onBreach });
});

afterAll(async () => {
  stopping = true;
  run.close();
  await cluster.stop();
  rmSync(directory, { recursive: true, force: true });
});

/** The cases of the first numbers, unsent. */
function planned(count: number): string[] {
  const world: World = new FuzzWorld([{ client: 1, peer: 1, http: 1 }], corpus);
  const kinds = [...callCases, ...misuseCases];
  return Array.from({ length: count }, (_, number) => {
    const draw = new Draw(seed, number);
    const { kind, method, sent } = draw.weighted(kinds).make(world, draw);
    return `${kind} ${method} ${Buffer.concat(sent).toString('hex')}`;
  });
}

describe('the fuzzer input', () => {
  it('is deterministic for a seed', () => {
    const cases = planned(300);
    expect(planned(300)).toEqual(cases);
    expect(new Set(cases).size).toBeGreaterThan(250);
  });

  it('has corpus entries for every method', () => {
    const { own } = new FuzzWorld([], corpus).methods;
    const names = own.map(({ name }) => name);
    const entriesOf = (name: string): number => corpus.filter(({ method }) => method === name).length;
    expect(names.filter((name) => entriesOf(name) < 10)).toEqual([]);
    expect(corpus.filter(({ method }) => !names.includes(method))).toEqual([]);
  });
});

describe('a member', () => {
  it('returns a typed response to every corpus request', async () => {
    await run.runCorpus();
    expect(breaches).toEqual([]);
    expect(run.cases).toBe(corpus.length);
  });

  it('handles 2,000 random requests, including gRPC and HTTP/2 protocol violations', async () => {
    const before = run.requests;
    await run.runUntil(before + 2_000);
    expect(breaches).toEqual([]);
    expect(run.lostConnections).toBe(0);
    // The run covered accepted requests, rejected requests and protocol violations.
    const responses = new Set(run.byMethod.rows().flatMap(({ columns }) => columns.map(([name]) => name)));
    for (const response of ['OK', 'INVALID_ARGUMENT INVALID_FIELD', 'INVALID_ARGUMENT MALFORMED_MESSAGE']) {
      expect(responses).toContain(response);
    }
  });

  it('leaks nothing, logs no errors and keeps running', async () => {
    run.close();
    const { id, http } = must(cluster.members[0], 'the member');
    await until(async () => {
      const text = await (await fetch(`http://127.0.0.1:${http}/metrics`)).text();
      const names = ['rollcall_grpc_open_streams', 'rollcall_watches', 'rollcall_api_calls_in_flight'];
      return names.every((name) => sumOf(text, name) === 0) ? true : undefined;
    }, 'all streams to have ended');
    const lines = readFileSync(cluster.logFileOf(id), 'utf8').trimEnd().split('\n');
    expect(lines.filter((line) => !/^\{"level":"(?:info|warn)",.*\}$/.test(line))).toEqual([]);
    expect(cluster.isRunning(id)).toBe(true);
  });
});
