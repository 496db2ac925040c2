// The thread of the consensus side. consensus-thread.ts starts it and sends all its settings.
import { type MessagePort, parentPort } from 'node:worker_threads';
import { must } from '../../base/assert.ts';
import type { LevelRange } from '../../domain/feature-levels.ts';
import { SystemClock } from '../../base/system-clock.ts';
import { SystemRandom } from '../../base/system-random.ts';
import { ConsensusHost } from '../../core/replica/consensus/consensus-host.ts';
import { LocalConsensus } from '../../core/replica/consensus/local-consensus.ts';
import { replicaTimes } from '../../core/replica/times.ts';
import { NodeDisk } from '../../core/storage/disk/node-disk.ts';
import { measuredDisk } from '../telemetry/measured-disk.ts';
import { GrpcTransport } from '../../core/transport/grpc-transport.ts';
import { consensusStorage } from '../storage/member-storage.ts';
import { waitingDisk } from '../storage/waiting-storage.ts';
import { HeapLimiter } from '../memory/heap-limiter.ts';
import { TlsFiles, type TlsPaths } from '../tls/tls-files.ts';
import { raiseThreadPriority } from './thread-priority.ts';
import { portEndpoint } from './thread-port.ts';

/** The settings of the thread, as plain values. */
export interface ConsensusThreadData {
  /** The configured id, which the certificate contains. */
  readonly memberId: string;
  readonly dataDirectory: string;
  readonly segmentBytes: number;
  /** See MemoryShares. */
  readonly logCacheBytes: number;
  readonly garbageBytesMax: number;
  /** Where it listens for peers. */
  readonly host: string;
  readonly port: number;
  /** Feature levels that this build supports. */
  readonly levels: LevelRange;
  readonly tickMs: number;
  readonly heartbeatTicks: number;
  readonly electionTicksMin: number;
  readonly electionTicksMax: number;
  /** Undefined: peers speak plaintext. */
  readonly tls: { readonly paths: TlsPaths; readonly allowsPlaintext: boolean } | undefined;
}

/**
 * After this many election timeouts without a message from the serving side, a leader steps down. Long enough for a
 * burst of calls or a garbage collection: a new leader would not help if all members are equally busy.
 */
const servingSilenceTimeoutsMax = 5;

/** The first message from the thread that starts it. The second announces its exit; all others pass through `port`. */
export interface ConsensusThreadStart {
  readonly data: ConsensusThreadData;
  readonly port: MessagePort;
}

async function serve({ data, port }: ConsensusThreadStart): Promise<void> {
  const { dataDirectory, heartbeatTicks, electionTicksMax, electionTicksMin, host, memberId, ...rest } = data;
  const clock = new SystemClock();
  const random = new SystemRandom();
  const times = replicaTimes(rest.tickMs, heartbeatTicks, electionTicksMin, electionTicksMax);
  const { tls } = rest;
  // The main thread reports problems with renewed files.
  const silent = { onRenewed: () => undefined, onRejected: () => undefined };
  const source = tls && (await TlsFiles.open({ paths: tls.paths, memberId, clock, ...silent }));
  const heap = rest.garbageBytesMax < Infinity ? new HeapLimiter(clock, rest.garbageBytesMax) : undefined;
  // A leader that sends its log or a snapshot makes garbage without writing.
  const checkHeap = (): void => {
    heap?.check();
    clock.setTimer(rest.tickMs, checkHeap, { unref: true });
  };
  if (heap !== undefined) checkHeap();
  const waiting = { clock, disk: await NodeDisk.open(dataDirectory), mayWait: (): boolean => consensus.isRunning };
  const disk = measuredDisk(waitingDisk(waiting), clock, (path, bytes, ms) => {
    consensusHost.reportDiskWrite(path, bytes, ms);
    // The garbage of this thread is mostly entries, so check when some were written.
    heap?.check();
  });
  const consensus = new LocalConsensus({
    clock,
    random,
    transport: new GrpcTransport({
      clock,
      random,
      host,
      port: rest.port,
      tls: source && { source, allowsPlaintext: tls?.allowsPlaintext === true },
    }),
    storage: consensusStorage({ clock, disk, segmentBytes: rest.segmentBytes }),
    times,
    logCacheBytes: rest.logCacheBytes,
    levels: rest.levels,
  });
  const consensusHost = new ConsensusHost({
    endpoint: portEndpoint(port, () => port.close()),
    consensus,
    servingSilenceTicksMax: servingSilenceTimeoutsMax * electionTicksMax,
  });
  owner.once('message', (isClosed: Int32Array) => {
    consensus.halt();
    void consensus.stop(0).then(() => {
      Atomics.store(isClosed, 0, 1);
      Atomics.notify(isClosed, 0);
    });
  });
}

const isRaised = raiseThreadPriority();
const owner = must(parentPort, 'owner of the consensus thread');
owner.once('message', (start: ConsensusThreadStart) => {
  // Reply only now: the thread may have started before its owner listened.
  owner.postMessage(isRaised);
  void serve(start);
});
