import type { Clock } from '../../../src/base/clock.ts';
import { ConsensusHost } from '../../../src/core/replica/consensus/consensus-host.ts';
import type { ConsensusPort } from '../../../src/core/replica/consensus/consensus-port.ts';
import type { LocalConsensus } from '../../../src/core/replica/consensus/local-consensus.ts';
import { RemoteConsensus } from '../../../src/core/replica/consensus/remote-consensus.ts';
import type { ReplicaTimes } from '../../../src/core/replica/times.ts';
import { memoryEndpoints } from './memory-endpoint.ts';

/** Simulates running the consensus side on a separate thread. */
export function behindThread(local: LocalConsensus, there: Clock, here: Clock, times: ReplicaTimes): ConsensusPort {
  const [ours, theirs] = memoryEndpoints(here, there);
  const servingSilenceTicksMax = 2 * times.electionTicksMax;
  new ConsensusHost({ endpoint: theirs, consensus: local, servingSilenceTicksMax });
  return new RemoteConsensus({
    endpoint: ours,
    clock: here,
    times,
    onDiskWrite: () => undefined,
    onStopped: () => Promise.resolve(),
  });
}
