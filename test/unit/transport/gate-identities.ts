import { supportedLevels } from '../../../src/domain/feature-levels.ts';
import type { PeerIdentity } from '../../../src/core/transport/peer-codec.ts';
import type { LocalIdentity } from '../../../src/core/transport/types.ts';

/** The identity of member a, whose gate is under test. */
export const local: LocalIdentity = {
  clusterId: 'c1',
  memberId: 'a',
  directoryId: 'da',
  boot: 5,
  startId: 50,
  clientAddress: 'h:1',
  peerAddress: '',
  startIndex: 9,
  levels: supportedLevels,
};

/** The address of b, and the identity that it sends to a. */
export const b = { memberId: 'b', address: 'h:2', directoryId: 'db' };
export const fromB: PeerIdentity = {
  clusterId: 'c1',
  memberId: 'b',
  directoryId: 'db',
  boot: 9,
  startId: 90,
  toBoot: 5,
  toStartId: 50,
  clientAddress: 'h:4',
  peerAddress: '',
  startIndex: 20,
  levels: supportedLevels,
  toMemberId: 'a',
};
