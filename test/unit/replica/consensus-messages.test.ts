import { expect, it } from 'vitest';
import { ByteBatch } from '../../../src/core/replica/consensus/byte-batch.ts';
import { packTurn, unpackTurn } from '../../../src/core/replica/consensus/consensus-messages.ts';
import { CollectedTurn, type ConsensusTurn } from '../../../src/core/replica/consensus/consensus-turn.ts';

const context = { member: 'a', boot: 1, counter: 2 };
const members = { voters: [], outgoing: [], learners: [], learnersNext: [], removedIds: ['d'] };
const empty = new CollectedTurn().take(7);
const full: ConsensusTurn = {
  softState: { role: 'leader', term: 3, leader: 'a', ownTermCommitted: true },
  proposed: [{ id: 1, result: { accepted: true, index: 8, term: 3 } }],
  committed: [{ index: 7, term: 3, hash: '0123456789abcdef', data: Uint8Array.of(1, 2) }],
  commit: 7,
  confirmedReads: [{ context, index: 7 }],
  abortedReads: [context],
  snapshotsWanted: ['b'],
  membership: { inForce: members, committed: members, committedIndex: 5, cause: undefined },
  transfersEnded: [{ to: 'c', outcome: 'timed-out' }],
};

it.each(Object.entries({ empty, full }))('round-trips a turn that is %s', (_, turn) => {
  const bytes = new ByteBatch();
  const packed = structuredClone(packTurn(turn, bytes));
  expect(unpackTurn(packed, bytes.finish())).toStrictEqual(turn);
});

it('omits empty fields', () => {
  expect(packTurn(empty, new ByteBatch())).toStrictEqual({ commit: 7 });
});
