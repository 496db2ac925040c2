// The peer wire format at feature level 1. Two versions communicate during an upgrade, so a field may be added if older
// versions skip it; any other change needs a new level. `REWRITE=1` regenerates the file.
import { describe, expect, it } from 'vitest';
import type { Message } from '../../../src/core/raft/types.ts';
import {
  decodeResponse,
  decodeForwardRequest,
  encodeResponse,
  encodeRequest,
} from '../../../src/core/replica/forwarding/forward-codec.ts';
import type { ForwardResponse, ForwardRequest } from '../../../src/core/replica/forwarding/forward-codec.ts';
import {
  decodeOperation,
  encodeOperation,
  type ForwardedOperation,
} from '../../../src/core/replica/membership/operation-codec.ts';
import {
  decodeBatchIdentity,
  decodeBatchItems,
  decodeForm,
  decodeSnapshotHead,
  encodeBatchHead,
  encodeForm,
  encodeItems,
  encodeSnapshotHead,
  type PeerIdentity,
} from '../../../src/core/transport/peer-codec.ts';
import type { FormState } from '../../../src/core/transport/types.ts';
import { golden } from '../../kit/project/golden.ts';

const hash = '0123456789abcdef';
const identity: PeerIdentity = {
  clusterId: 'c1',
  memberId: 'a',
  directoryId: 'd1',
  boot: 7,
  startId: 70,
  toBoot: 2,
  toStartId: 20,
  clientAddress: 'a:7400',
  peerAddress: 'a:7401',
  startIndex: 300,
  toMemberId: 'b',
  levels: { min: 1, max: 1 },
};
const head = { from: 'a', to: 'b', fromBoot: 7, toBoot: 2, term: 300 } as const;
const contexts = [
  { member: 'a', boot: 7, counter: 0 },
  { member: 'a', boot: 7, counter: 300, piggybacked: true },
] as const;
const entry = { index: 301, term: 300, hash, data: Uint8Array.of(1, 2, 3) };
const messages: readonly Message[] = [
  { kind: 'vote-request', ...head, preVote: true, lastIndex: 300, lastTerm: 299 },
  { kind: 'vote-request', ...head, preVote: false, lastIndex: 300, lastTerm: 299, transfer: true },
  { kind: 'vote-reply', ...head, preVote: true, granted: true },
  { kind: 'append', ...head, prevIndex: 300, prevTerm: 299, prevHash: hash, entries: [entry], commit: 299 },
  { kind: 'append-reply', ...head, accepted: true, matchIndex: 301, rejectedIndex: 0, hintIndex: 0, hintTerm: 0 },
  { kind: 'append-reply', ...head, accepted: false, matchIndex: 0, rejectedIndex: 9, hintIndex: 8, hintTerm: 7 },
  { kind: 'heartbeat', ...head, commit: 300, round: 5 },
  { kind: 'heartbeat-reply', ...head, round: 5 },
  { kind: 'read-index', ...head, contexts },
  { kind: 'read-index-reply', ...head, contexts, index: 300 },
  { kind: 'timeout-now', ...head, index: 0 },
];
const form: FormState = {
  memberId: 'a',
  directoryId: 'd1',
  phase: 'formed',
  clusterId: 'c1',
  initialMembers: [{ id: 'a', peerAddress: 'a:7401' }],
  members: [{ id: 'a', directoryId: 'd1', peerAddress: 'a:7401' }],
  levels: { min: 1, max: 1 },
  replaces: '',
};
const snapshot = { identity, term: 300, snapshot: { index: 300, term: 299, hash } };
const requests: readonly ForwardRequest[] = [
  { kind: 'execute', commands: [{ command: Uint8Array.of(1, 2), remainingMs: 300 }] },
  { kind: 'renew', leaseIds: [1, 300] },
  { kind: 'hash-query', index: 300 },
  { kind: 'hash-report', index: 300, hashes: new Map([['a', hash]]) },
  { kind: 'admin', operation: Uint8Array.of(123, 125) },
];
const responses: readonly ForwardResponse[] = [
  { kind: 'executed', outcomes: [{ ok: true, result: Uint8Array.of(1, 2) }] },
  { kind: 'renewed', results: [{ leaseId: 300, status: 'unavailable', ttlMs: 0 }] },
  { kind: 'hash', hash },
  { kind: 'admin', outcome: { ok: true, result: Uint8Array.of(123, 125) } },
];
const orders: readonly ForwardedOperation[] = [
  { kind: 'membership', order: { kind: 'add', peerAddress: 'd:7401', autoPromote: true }, force: false },
  { kind: 'membership', order: { kind: 'promote', memberId: 'd' }, force: true },
  { kind: 'membership', order: { kind: 'remove', memberId: 'c' }, force: false },
  { kind: 'membership', order: { kind: 'replace', memberId: 'c', by: 'd' }, force: false },
  { kind: 'transfer', to: 'b' },
  { kind: 'move', peerAddress: 'a:7411' },
];

/** Released lines keep their labels. */
const releasedLabels = new Map([
  ['request-3', 'hash-verdict'],
  ['request-4', 'order'],
  ['answer-3', 'ordered'],
]);

/** One sample after the other, named by its kind and place. */
function named<T extends { readonly kind: string }>(
  what: string,
  samples: readonly T[],
  encode: (sample: T) => Uint8Array,
): [string, Uint8Array][] {
  return samples.map((sample, at) => [
    `${what}-${at}-${releasedLabels.get(`${what}-${at}`) ?? sample.kind}`,
    encode(sample),
  ]);
}

const batchOf = (message: Message): Uint8Array =>
  Buffer.concat(encodeItems([message], []).flatMap(({ parts }) => parts));

describe('golden files of feature level 1', () => {
  it('match the peer wire format and decode unchanged', () => {
    const kept = golden(
      'wire-v1.hex',
      new Map<string, Uint8Array>([
        ['identity', encodeBatchHead(identity)],
        ...named('message', messages, batchOf),
        ['snapshot', encodeSnapshotHead(snapshot)],
        ['form', encodeForm(form)],
        ...named('request', requests, encodeRequest),
        ...named('answer', responses, encodeResponse),
        ...named('order', orders, encodeOperation),
      ]),
    );
    const read = <T>(what: string, decode: (bytes: Uint8Array) => T): T[] =>
      [...kept].filter(([name]) => name.startsWith(what)).map(([, bytes]) => decode(bytes));
    expect(read('identity', decodeBatchIdentity)).toEqual([identity]);
    expect(read('message', (bytes) => decodeBatchItems(bytes, identity).messages[0])).toEqual(messages);
    expect(read('snapshot', decodeSnapshotHead)).toEqual([snapshot]);
    expect(read('form', decodeForm)).toEqual([form]);
    expect(read('request', decodeForwardRequest)).toEqual(requests);
    expect(read('answer', decodeResponse)).toEqual(responses);
    expect(read('order', decodeOperation)).toEqual(orders);
  });
});
