import type { MemberEndpoints } from './member-configuration.ts';
import { WaitTimeoutError } from '../../fixtures/waiting.ts';

/** The kinds of fault injection that an environment supports. */
export type Capability =
  /** Packets between members can be dropped. */
  | 'network'
  /** The disk of a member has a size that can be filled. */
  | 'small-disk'
  /** A library that intercepts system calls to simulate power loss, slow disks and clock jumps. */
  | 'shim';

export type PlaceName = 'containers' | 'namespaces' | 'processes';

/** The result of a program run in a member's environment. */
export interface ProgramResult {
  readonly exitCode: number;
  readonly output: string;
}

/**
 * The environment of a run: containers, network namespaces or plain processes. Faults use only this interface, so each
 * is written once.
 */
export interface Place {
  readonly name: PlaceName;
  readonly abilities: ReadonlySet<Capability>;
  /** All members that may run. Those not in `initial` join later. */
  readonly ids: readonly string[];
  readonly initial: readonly string[];

  /** Called before each start of a member. Set by the run's recorder. */
  onStart: (id: string) => void;

  /** The member's client `host:port`, as seen from the host. */
  clientAddressOf(id: string): string;
  /** The member's metrics `host:port`, as seen from the host. */
  httpAddressOf(id: string): string;
  /** `host:port` by which the other members reach it. */
  peerAddressOf(id: string): string;
  /** The source IP of the member's peer traffic, for packet filters. */
  ipOf(id: string): string;

  /** Starts a member, which may exit at any time. */
  start(id: string): Promise<void>;
  /** Stops the member if it is running, and waits for it to exit. */
  end(id: string, signal: 'SIGKILL' | 'SIGTERM'): Promise<void>;
  pause(id: string): Promise<void>;
  resume(id: string): Promise<void>;
  isRunning(id: string): Promise<boolean>;

  /** Runs a program in the member's network and file system, as root if the environment has root. */
  run(id: string, command: readonly string[]): Promise<ProgramResult>;
  /** Its data directory, as `run` sees it. */
  dataPathOf(id: string): string;
  /** Copies its data directory into a new directory of this machine. */
  copyData(id: string, to: string): Promise<void>;
  /** Returns the member's log output across all restarts. */
  logOf(id: string): Promise<string>;
  /** The control file of the member's shim, or undefined if there is no shim. */
  controlFileOf(id: string): string | undefined;

  /** Undoes a stopped member's unsynced writes, and resolves with their count. */
  undoUnsynced(id: string): Promise<number>;

  /** Stops and removes all resources. Idempotent, and safe to call at any time. */
  close(): Promise<void>;
}

export interface PlaceOptions {
  /** How many members form the cluster, and how many more may join it. */
  readonly members: number;
  readonly spares: number;
  /** Files of the run on this machine: configurations, logs, control files. */
  readonly directory: string;
  /** The size of each member's disk. Undefined uses the host's disk. */
  readonly diskBytes: number | undefined;
  /** Builds the command for a member of another store, for comparison. Default: Rollcall. */
  readonly commandOf?: (own: MemberEndpoints, initial: readonly MemberEndpoints[]) => readonly string[];
  /** A shared library to load before all others; undefined: none. */
  readonly shim: string | undefined;
}

/** Names of members: a, b, c, ... */
export function memberNames(count: number): string[] {
  return Array.from({ length: count }, (_, at) => String.fromCharCode('a'.charCodeAt(0) + at));
}

/** The timeout for a graceful shutdown. */
const endMsMax = 20_000;

/**
 * Waits for a signalled member to exit, and kills it on timeout.
 *
 * @throws WaitTimeoutError after the exit, if the member had to be killed.
 */
export async function endsInTime(id: string, gone: Promise<unknown>, kill: () => Promise<unknown>): Promise<void> {
  let isLate = false;
  const timer = setTimeout(() => {
    isLate = true;
    void kill();
  }, endMsMax);
  await gone;
  clearTimeout(timer);
  if (isLate) throw new WaitTimeoutError(`member ${id} did not end within ${endMsMax} ms, and was killed`);
}
