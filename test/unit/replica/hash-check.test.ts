import { beforeEach, describe, expect, it } from 'vitest';
import { encodeResponse } from '../../../src/core/replica/forwarding/forward-codec.ts';
import { Forwarder } from '../../../src/core/replica/forwarding/forwarder.ts';
import { HashCheck } from '../../../src/core/replica/serving/hash-check.ts';
import { StateHashes } from '../../../src/core/replica/serving/state-hashes.ts';

const [right, wrong] = ['1111111111111111', '2222222222222222'];

describe('a leader that compares the hashes of states', () => {
  let voters: string[];
  let asked: { readonly to: string; readonly id: number }[];
  let told: string[];
  let forwarder: Forwarder;

  beforeEach(() => {
    voters = ['a', 'b', 'c', 'd', 'e'];
    asked = [];
    told = [];
    forwarder = new Forwarder({
      forward: (to, _boot, items) => {
        for (const { id } of items) asked.push({ to, id });
        return true;
      },
      requestTimeoutTicks: 100,
      onRequest: () => undefined,
      onMalformed: (from, error) => {
        throw new Error(`${from}: ${error.message}`);
      },
    });
    const stateHashes = new StateHashes(10);
    stateHashes.record(7, wrong);
    const check = new HashCheck({
      memberId: 'a',
      voters: () => voters,
      learners: () => ['learner'],
      tickMs: 50,
      stateHashes,
      forwarder,
      appliedIndex: () => 7,
      onDiverged: (index) => told.push(`odd at ${index}`),
      onSplit: (index) => told.push(`split at ${index}`),
      onCompared: (_index, responses) => told.push(`${responses} answers`),
    });
    check.lead();
    check.tick(0);
  });

  function respond(from: string, hash: string): void {
    const question = asked.find(({ to }) => to === from);
    if (question === undefined) throw new Error(`${from} was not asked`);
    forwarder.receive(from, 1, [{ id: question.id, isResponse: true, body: encodeResponse({ kind: 'hash', hash }) }]);
  }

  it('queries all members, and detects its own divergence once a majority has another hash', () => {
    expect(asked.map(({ to }) => to)).toEqual(['b', 'c', 'd', 'e', 'learner']);
    for (const from of ['b', 'c', 'd']) respond(from, right);
    expect(told).toEqual(['2 answers', '3 answers', '4 answers', 'odd at 7']);
  });

  it('ignores members that were removed meanwhile', () => {
    respond('e', right);
    voters = ['a', 'b', 'c', 'd'];
    respond('b', right);
    respond('c', right);
    expect(told).toEqual(['2 answers', '2 answers', '3 answers']);
    respond('d', right);
    expect(told.slice(3)).toEqual(['4 answers', 'odd at 7']);
  });
});

describe('a learner', () => {
  function judged(own: string, hashes: Readonly<Record<string, string>>): string[] {
    const told: string[] = [];
    const stateHashes = new StateHashes(10);
    stateHashes.record(7, own);
    const check = new HashCheck({
      memberId: 'learner',
      voters: () => ['a', 'b', 'c'],
      learners: () => ['learner'],
      tickMs: 50,
      stateHashes,
      forwarder: {} as Forwarder,
      appliedIndex: () => 7,
      onDiverged: (index) => told.push(`odd at ${index}`),
      onSplit: (index) => told.push(`split at ${index}`),
      onCompared: () => undefined,
    });
    check.judge(7, new Map(Object.entries(hashes)));
    return told;
  }

  it('detects its divergence from a majority of voters, without counting itself', () => {
    expect(judged(wrong, { a: right, b: right })).toEqual(['odd at 7']);
    expect(judged(wrong, { a: right, learner: wrong })).toEqual([]);
    expect(judged(wrong, { a: right, b: wrong })).toEqual([]);
    expect(judged(right, { a: right, b: right, c: wrong })).toEqual([]);
  });
});
