import { ClientError } from '../../../../src/client/client-error.ts';
import type { SetPolicyOptions } from '../../../../src/client/types.ts';
import { RollcallError } from '../../../../src/domain/errors.ts';
import type { CallDigest } from '../../../../src/registry/call-stats/tallies.ts';
import { readCommands } from '../checkers/commands.ts';
import { badVersion } from '../checkers/guards.ts';
import type { ClientProcess } from '../clients/client-process.ts';
import { Draw } from '../clients/draw.ts';
import { instanceOf, services as busyServices } from '../clients/keys.ts';
import { okOutcome } from '../clients/outcomes.ts';
import type { SimCluster } from '../cluster/sim-cluster.ts';
import type { SimEvent } from '../types.ts';
import type { WorldClock } from '../world/world-clock.ts';
import { sleep } from './operator.ts';

export interface RolloutOperatorOptions {
  readonly seed: number;
  readonly cluster: SimCluster;
  readonly world: WorldClock;
  readonly process: ClientProcess;
}

/** No other client uses them. */
const guardedServices = ['pay', 'post', 'search'] as const;
const versions = ['old', 'older', 'good', badVersion] as const;
const plainRoutes = [{}, { old: 70 }, { old: 60, older: 40 }, { older: 0 }] as const;
/** Beyond the ordinals of the workload. */
const drawOrdinal = 900_000;
const reportEveryMs = 2_500;
const retryMs = 1_000;

/** Sets warm-up policies, guards versions, changes routes by hand, and reports calls. */
export class RolloutOperator {
  readonly #options: RolloutOperatorOptions;
  readonly #draw: Draw;
  #isFinishing = false;
  #isFinished = false;
  #seenIndex = 0;

  constructor(options: RolloutOperatorOptions) {
    this.#options = options;
    this.#draw = new Draw(options.seed, drawOrdinal);
    void this.#run();
    void this.#reportCalls();
  }

  /** Ends the random changes. Returns whether each service has then got a last guard of the bad version. */
  finish(): boolean {
    this.#isFinishing = true;
    return this.#isFinished;
  }

  /** The leader rolls back one service after another, so a change by hand now races with its next rollback. */
  see(event: SimEvent): void {
    if (event.kind !== 'applied' || event.index <= this.#seenIndex || this.#isFinishing) return;
    this.#seenIndex = event.index;
    const isRollback = readCommands(event.data).some(
      ({ policy }) => policy?.kind === 'route' && policy.guard?.state === 'rolled-back',
    );
    if (isRollback && this.#draw.chance(0.6)) this.#options.world.setTimer(0, () => void this.#routeByHand('search'));
  }

  async #run(): Promise<void> {
    const draw = this.#draw;
    for (const service of busyServices) {
      const warmUpMs = draw.pick([5_000, 10_000, 20_000]);
      await this.#repeat(() => this.#set(service, { warmUpMs }));
    }
    for (const service of guardedServices) {
      for (const version of versions) await this.#repeat(() => this.#register(service, version));
    }
    while (!this.#isFinishing) {
      const version = draw.chance(0.7) ? badVersion : 'good';
      for (const service of guardedServices) await this.#guard(service, version);
      for (let left = draw.within(5, 12); left > 0 && !this.#isFinishing; left--) {
        await sleep(this.#options.world, draw.within(3_000, 7_000));
        const service = draw.pick(guardedServices);
        if (draw.chance(0.1)) await this.#routeByHand(service);
        else if (draw.chance(0.15)) await this.#guard(service, version);
      }
    }
    for (const service of guardedServices) await this.#repeat(() => this.#guard(service, badVersion));
    this.#isFinished = true;
  }

  async #repeat(attempt: () => Promise<boolean>): Promise<void> {
    while (!(await attempt())) await sleep(this.#options.world, retryMs);
  }

  /** Begins a rollout, or gives it another step. */
  #guard(service: string, version: string): Promise<boolean> {
    const steps = [5, 25, 50, 100];
    const percent = this.#draw.pick(version === badVersion ? steps.slice(0, -1) : steps);
    return this.#set(service, { route: { shares: [{ version, percent }] }, guard: { version, steps } });
  }

  #routeByHand(service: string): Promise<boolean> {
    const shares = Object.entries(this.#draw.pick(plainRoutes)).map(([version, percent]) => ({ version, percent }));
    return this.#set(service, { route: shares.length === 0 ? null : { shares } });
  }

  /** Returns whether the change was acknowledged. */
  async #set(service: string, options: SetPolicyOptions): Promise<boolean> {
    try {
      await this.#options.process.client.setPolicy(service, options);
      return true;
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      return false;
    }
  }

  async #register(service: string, version: string): Promise<boolean> {
    const { process } = this.#options;
    const key = `default/${service}/${version}`;
    const value = process.world.recorder.next('value');
    const action = { kind: 'register', key, value, lifetime: 'persistent', leaseId: 0, ttlMs: 0 } as const;
    const outcome = await process.call({ ...action, restore: false, ifAbsent: false, ifIncarnation: 0 }, async () => {
      // Without checks it stays callable, so a rollback always has a version to return to.
      const instance = { ...instanceOf(key, value), version, check: undefined, moreChecks: undefined };
      const { header, incarnation, replaced } = await process.client.register({
        instance,
        lifetime: { persistent: true },
      });
      return { ...okOutcome(header), incarnation, replaced };
    });
    return outcome?.kind === 'ok';
  }

  /** Now and then a shared dependency fails, for all versions alike. */
  async #reportCalls(): Promise<void> {
    const { cluster, world } = this.#options;
    for (let sharedErrors = 0; ; await sleep(world, reportEveryMs)) {
      if (this.#draw.chance(0.15)) sharedErrors = this.#draw.pick([0, 0, 0, 2, 20, 90]);
      if (this.#isFinishing) sharedErrors = 0;
      const digests = guardedServices.flatMap((service) => versions.map((one) => digestOf(service, one, sharedErrors)));
      const report = { name: '', intervalMs: reportEveryMs, digests };
      const traffic = cluster.anyServing('operator')?.life?.services?.traffic;
      traffic?.reportCalls(report, { actor: 'caller', origin: 'caller:1' }).catch((error: unknown) => {
        if (!(error instanceof RollcallError)) throw error;
      });
    }
  }
}

function digestOf(service: string, version: string, sharedErrors: number): CallDigest {
  const errors = Math.max(sharedErrors, version === badVersion ? 80 : 0);
  return { target: `default/${service}`, version, calls: 100, errors, clientErrors: 0, totalUs: 0, slowestUs: 0 };
}
