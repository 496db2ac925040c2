import { MessageChannel, type Worker } from 'node:worker_threads';
import type { Clock } from '../../base/clock.ts';
import { RemoteConsensus } from '../../core/replica/consensus/remote-consensus.ts';
import type { ReplicaTimes } from '../../core/replica/times.ts';
import type { OnDiskWrite } from '../telemetry/measured-disk.ts';
import type { ConsensusThreadData, ConsensusThreadStart } from './consensus-worker.ts';
import { portEndpoint } from './thread-port.ts';
import { takeWorker } from './worker-start.ts';

const disconnectMsMax = 1_000;

export interface ConsensusThreadOptions extends ConsensusThreadData {
  readonly clock: Clock;
  readonly times: ReplicaTimes;
  readonly onDiskWrite: OnDiskWrite;
  /** Called once: whether the system gives the thread a higher priority. */
  readonly onPriority: (isRaised: boolean) => void;
}

/**
 * Starts a thread with the consensus side of a member. The thread ends with `stop`. If it ends by itself or throws, the
 * member fails.
 */
export function startConsensusThread(options: ConsensusThreadOptions): RemoteConsensus {
  const { clock, times, onDiskWrite, onPriority, ...data } = options;
  const worker = takeWorker();
  worker.once('message', onPriority);
  // The channel queues messages until the thread listens.
  const { port1: port, port2: theirs } = new MessageChannel();
  const start: ConsensusThreadStart = { data, port: theirs };
  worker.postMessage(start, [theirs]);
  disconnectOnExit(worker);
  let stopping = false;
  const gone = new Promise<void>((resolve) => {
    worker.once('exit', (code) => {
      if (!stopping) consensus.fail(new Error(`the consensus thread exited unexpectedly with code ${code}`));
      resolve();
    });
  });
  const consensus = new RemoteConsensus({
    endpoint: portEndpoint(port, () => port.close()),
    clock,
    times,
    onDiskWrite,
    onStopped: async () => {
      stopping = true;
      await worker.terminate();
      await gone;
    },
  });
  worker.once('error', (error) => consensus.fail(error));
  port.once('messageerror', (error) => consensus.fail(error));
  return consensus;
}

/**
 * An exit stops the thread wherever it is, and Node.js aborts the process if an HTTP/2 server there still reads a
 * request. A failed member would then lose its exit code. So the exit waits until the thread has closed its connections.
 */
function disconnectOnExit(worker: Worker): void {
  const disconnect = (): void => {
    const isClosed = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
    worker.postMessage(isClosed);
    Atomics.wait(isClosed, 0, 0, disconnectMsMax);
  };
  process.once('exit', disconnect);
  worker.once('exit', () => process.off('exit', disconnect));
}
