import type { Clock } from '../../../base/clock.ts';
import type { Registry } from '../../state-machine/interfaces.ts';
import type { KeyCommand } from '../../state-machine/tables/config-commands.ts';
import { configTableName } from '../../state-machine/tables/config-table.ts';
import type { ConfigCommand } from '../../state-machine/tables/config-types.ts';
import { onlyLocks } from '../../state-machine/tables/key-steps.ts';
import type { Command } from '../../state-machine/types.ts';
import { memoryOf, payloadBytesOf, weightOf } from '../entry-weight.ts';

const fullReserveLimits = {
  /** How much the state may grow in memory while the cluster is full. */
  bytesMax: 4 * 1024 * 1024,
  /** Each identity's allowance per period, until half of the reserve is used. */
  bytesPerIdentityMax: 256 * 1024,
  periodMs: 60_000,
} as const;

/** A small allowance for growth in a full cluster, so that one team cannot block others' restarts and failovers. */
export class FullReserve {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #charges = new Map<string, number>();
  #chargedFromMs = 0;
  /** The smallest size of the state since the cluster became full. */
  #baseBytes = Infinity;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** The cluster is not full. */
  close(): void {
    if (this.#baseBytes !== Infinity) this.#charges.clear();
    this.#baseBytes = Infinity;
  }

  fits(command: Command, state: Registry): boolean {
    const { bytesMax, bytesPerIdentityMax, periodMs } = fullReserveLimits;
    const sizeBytes = sizeOf(state);
    this.#baseBytes = Math.min(this.#baseBytes, sizeBytes);
    // Only identities such as `token:web` can be told apart.
    if (!command.actor.includes(':') && !isLockWrite(command, state)) return false;
    const usedBytes = sizeBytes - this.#baseBytes;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#chargedFromMs >= periodMs && usedBytes < bytesMax / 2) {
      this.#charges.clear();
      this.#chargedFromMs = nowMs;
    }
    return usedBytes < bytesMax && this.#chargeAfter(command, state) <= bytesPerIdentityMax;
  }

  charge(command: Command, state: Registry): void {
    this.#charges.set(command.actor, this.#chargeAfter(command, state));
  }

  #chargeAfter(command: Command, state: Registry): number {
    return (this.#charges.get(command.actor) ?? 0) + memoryOf(1, payloadBytesOf(command), weightOf(state, command));
  }
}

/** Estimates the state's size so that removals lower it. Stored bytes weigh less, since they include the histories. */
function sizeOf(state: Registry): number {
  const { instances, leases } = state.counts();
  const keys = state.table(configTableName).size;
  return memoryOf(instances, 0, 0) + 512 * (leases + keys.followed) + keys.bytes + state.storedBytes / 8;
}

/** Some holders delete their lock's key, so that the next one must create it. */
function isLockWrite({ body }: Command, state: Registry): boolean {
  if (body.kind !== 'change-table' || body.table !== configTableName) return false;
  const command = state.table(configTableName).readCommand(body.command) as ConfigCommand | KeyCommand;
  return 'kind' in command && command.kind === 'steps' && onlyLocks(command);
}
