import { rmSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Timer } from '../base/clock.ts';
import { SystemClock } from '../base/system-clock.ts';
import { awaitPool } from '../base/system-pool.ts';
import type { MemberReplica } from '../core/replica/member-replica.ts';
import { metaOf } from '../core/state-machine/codecs/view-codec.ts';
import type { Member } from '../server/member.ts';
import { Gate } from './gate.ts';
import { HeldClock } from './held-clock.ts';
import { openMember } from './open-member.ts';
import type { ExpireOptions, TestRegistry } from './types.ts';

/** Credentials of open streams may expire. */
const reviewEveryMs = 1_000;
/** The timeout of `stop`. Callers are already disconnected, so only a slow disk or busy machine needs this long. */
const stopGraceMs = 30_000;

const viewsPerPage = 1_000;
const pageBytesMax = 4 * 1024 * 1024;

const removalOptions = { recursive: true, force: true, maxRetries: 10 };

/** Directories to remove on exit: a test runner may end the process before all registries are stopped. */
const temporaryDirectories = new Set<string>();
process.once('exit', () => {
  for (const path of temporaryDirectories) rmSync(path, removalOptions);
});

/** A member in this process, behind a gate. Call `start` once; `stop` also ends a start that has failed. */
export class LocalRegistry implements TestRegistry {
  readonly #clock = new HeldClock(new SystemClock());
  readonly #gate = new Gate(() => this.#member?.clientPort ?? 0);
  #address = '';
  #directory = '';
  #member: Member | undefined;
  #reviewTimer: Timer | undefined;
  #isPaused = false;
  #failure: { readonly error: unknown } | undefined;
  #stopping: Promise<void> | undefined;

  get address(): string {
    return this.#address;
  }

  async start(): Promise<void> {
    try {
      await awaitPool(this.#start());
    } catch (error) {
      await this.stop().catch(() => undefined);
      throw error;
    }
  }

  async expire(options: ExpireOptions): Promise<void> {
    if (this.#stopping !== undefined || this.#member === undefined) throw new Error('the registry is stopped');
    if (this.#isPaused) throw new Error('the registry is paused, and no lease ends meanwhile; call resume() first');
    await endLeases(this.#member.replica, options);
  }

  disconnect(): void {
    this.#gate.disconnect();
  }

  reconnect(): void {
    if (this.#failure === undefined && this.#stopping === undefined) this.#gate.reconnect();
  }

  pause(): void {
    if (this.#stopping !== undefined) return;
    this.#isPaused = true;
    this.#gate.hold();
    this.#clock.hold();
  }

  resume(): void {
    this.#isPaused = false;
    this.#clock.release();
    this.#gate.release();
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  async #start(): Promise<void> {
    this.#directory = await makeTemporaryDirectory();
    this.#address = await this.#gate.listen();
    let onLeading: () => void = () => undefined;
    let onFailed: (error: unknown) => void = () => undefined;
    const member = await openMember({
      clock: this.#clock,
      dataDirectory: this.#directory,
      clientAddress: this.#address,
      onLeading: () => onLeading(),
      onFatal: (error) => {
        this.#failure ??= { error };
        // The member no longer acknowledges anything; make that visible to callers.
        this.#gate.disconnect();
        onFailed(error);
      },
    });
    this.#member = member;
    const leads = new Promise<void>((resolve, reject) => {
      onLeading = resolve;
      onFailed = reject;
    });
    await Promise.all([member.start(), leads]);
    member.setServing(true);
    this.#reviewLater(member);
  }

  #reviewLater(member: Member): void {
    const review = (): void => {
      member.reviewStreams();
      this.#reviewLater(member);
    };
    this.#reviewTimer = this.#clock.setTimer(reviewEveryMs, review, { unref: true });
  }

  async #stop(): Promise<void> {
    this.resume();
    this.#reviewTimer?.cancel();
    await this.#gate.close();
    try {
      await this.#member?.stop(stopGraceMs);
    } finally {
      if (this.#directory !== '') await removeTemporaryDirectory(this.#directory);
    }
    if (this.#failure !== undefined) throw this.#failure.error;
  }
}

/** Expires the instances' leases, as the leader does after their TTL. Rejects if there are none. */
async function endLeases(replica: MemberReplica, options: ExpireOptions): Promise<void> {
  const { id, namespace = 'default', service } = options;
  const views =
    id === undefined ? [...viewsOf(replica, namespace, service)] : [replica.state.view(namespace, service, id)];
  const found = views.filter((view) => view !== undefined);
  const leaseIds = new Set(found.map((view) => metaOf(view).leaseId).filter((leaseId) => leaseId !== 0));
  if (leaseIds.size === 0) {
    const what = `${service}${id === undefined ? '' : `/${id}`} in namespace ${namespace}`;
    throw new Error(found.length === 0 ? `nothing is registered as ${what}` : `${what} is persistent: it has no lease`);
  }
  await Promise.all([...leaseIds].map((leaseId) => endLease(replica, leaseId)));
}

function* viewsOf({ state }: MemberReplica, namespace: string, service: string): Iterable<Uint8Array> {
  for (let afterId = '', more = true; more;) {
    const page = state.views(namespace, service, afterId, viewsPerPage, pageBytesMax);
    yield* page.views;
    ({ lastId: afterId, more } = page);
  }
}

async function endLease(replica: MemberReplica, leaseId: number): Promise<void> {
  for (;;) {
    const lease = replica.state.lease(leaseId);
    if (lease === undefined || lease.ended) return;
    const { term } = replica.state.position;
    await replica.execute({
      actor: 'system',
      origin: replica.memberId,
      reason: 'lease not renewed in time',
      requestId: '',
      // Has no effect if the lease's epoch has changed; the next iteration then expires it.
      body: { kind: 'expire-lease', leaseId, epoch: lease.epoch, term },
    });
  }
}

async function makeTemporaryDirectory(): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), 'rollcall-testkit-'));
  temporaryDirectories.add(path);
  return path;
}

async function removeTemporaryDirectory(path: string): Promise<void> {
  await rm(path, removalOptions);
  temporaryDirectories.delete(path);
}
