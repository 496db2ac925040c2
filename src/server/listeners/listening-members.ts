import { SystemClock } from '../../base/system-clock.ts';
import type { InitialMember } from '../../core/storage/directory/directory-identity.ts';
import { PeerProber } from '../../core/transport/peer-prober.ts';

/** Returns the members at whose peer address a process responds. */
export async function listeningMembers(
  members: readonly InitialMember[],
  usesTls: boolean,
  timeoutMs: number,
): Promise<InitialMember[]> {
  const prober = new PeerProber(new SystemClock(), usesTls);
  const results = await Promise.all(members.map(({ peerAddress }) => prober.probe(peerAddress, timeoutMs)));
  return members.filter((_member, index) => results[index] === 'open');
}
