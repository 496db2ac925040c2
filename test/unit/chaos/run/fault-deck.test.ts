import { describe, expect, it } from 'vitest';
import { allFaults } from '../../../kit/chaos/faults/all-faults.ts';
import { FaultDeck } from '../../../kit/chaos/run/fault-deck.ts';

describe('a deck of faults', () => {
  it('deals every fault before repeating one, deterministically for a seed', () => {
    const deck = new FaultDeck(allFaults, 7);
    const dealt = Array.from({ length: allFaults.length }, () => deck.deal(1, 5)).flat();
    expect(new Set(dealt).size).toBe(allFaults.length);
    const again = new FaultDeck(allFaults, 7);
    expect(again.deal(allFaults.length, 5)).toEqual(dealt);
  });

  it('deals returned faults again before repeating any other', () => {
    const deck = new FaultDeck(allFaults, 3);
    const [first, ...others] = deck.deal(allFaults.length - 1, 5);
    if (first === undefined) throw new Error('nothing was dealt');
    deck.giveBack([first]);
    const [last, again] = deck.deal(2, 5);
    expect([again, others.includes(last ?? first)]).toEqual([first, false]);
  });

  it('holds back faults that need five members until a cluster is large enough', () => {
    const deck = new FaultDeck(allFaults, 1);
    const small = deck.deal(2 * allFaults.length, 3);
    expect(small.every(({ membersMin = 3 }) => membersMin <= 3)).toBe(true);
    expect(deck.deal(3, 5).some(({ membersMin }) => membersMin === 5)).toBe(true);
    expect(
      new FaultDeck(
        allFaults.filter(({ membersMin }) => membersMin === 5),
        1,
      ).deal(1, 3),
    ).toEqual([]);
  });
});
