import { describe, expect, it } from 'vitest';
import { StateHashes, judgeHashes } from '../../../src/core/replica/serving/state-hashes.ts';

describe('StateHashes', () => {
  it('keeps the newest hashes up to its capacity', () => {
    const hashes = new StateHashes(3);
    for (let index = 1; index <= 4; index++) hashes.record(index, `h${index}`);
    expect([1, 2, 3, 4, 5].map((index) => hashes.at(index))).toEqual([undefined, 'h2', 'h3', 'h4', undefined]);
  });
});

describe('judgeHashes', () => {
  const judge = (hashes: Record<string, string>, voters: number): unknown =>
    judgeHashes(new Map(Object.entries(hashes)), voters);

  it('is undecided until a majority agrees', () => {
    expect(judge({ a: 'x' }, 3)).toEqual({ kind: 'open' });
    expect(judge({ a: 'x', b: 'y' }, 3)).toEqual({ kind: 'open' });
  });

  it('is agreed if a majority matches and none differs', () => {
    expect(judge({ a: 'x', b: 'x' }, 3)).toEqual({ kind: 'agreed', hash: 'x' });
    expect(judge({ a: 'x' }, 1)).toEqual({ kind: 'agreed', hash: 'x' });
  });

  it('names the members that differ from the majority', () => {
    expect(judge({ a: 'x', b: 'y', c: 'x' }, 3)).toEqual({ kind: 'odd', members: ['b'], hash: 'x' });
    expect(judge({ a: 'y', b: 'x', c: 'x', d: 'z', e: 'x' }, 5)).toMatchObject({ kind: 'odd', members: ['a', 'd'] });
  });

  it('is split if all have responded and no hash has a majority', () => {
    expect(judge({ a: 'x', b: 'y', c: 'z' }, 3)).toEqual({ kind: 'split' });
    expect(judge({ a: 'x', b: 'y' }, 2)).toEqual({ kind: 'split' });
  });
});
