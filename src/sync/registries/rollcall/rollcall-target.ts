import { untilCalled } from '../../../base/until-called.ts';
import { inspectingCaller } from '../../../domain/recent-caller.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { syncKey } from '../../../domain/instances/copy-marks.ts';
import { ClientError, type ClientReason } from '../../../client/client-error.ts';
import type { RollcallClient } from '../../../client/client.ts';
import type { InstanceInput, Lifetime } from '../../../client/types.ts';
import type { RegistryConfig } from '../../config.ts';
import {
  changeEach,
  type Copy,
  type Original,
  type RejectedCopy,
  type Target,
  type Unusable,
} from '../../connector.ts';
import { copyLeaseOf } from '../../copy-lease.ts';
import { copyIdOf, copyInRollcall, copyOfInstance, withdrawal } from './rollcall-copies.ts';

const readMsMax = 120_000;
/** In UTF-16 code units. Each takes up to three bytes, and the request limit is 1 MiB. */
const batchUnitsMax = 256 * 1024;

const takenText = 'another instance has its id, and is left as it is';
/** Rejections that concern a single instance. */
const reasons: ReadonlyMap<ClientReason, string> = new Map([
  ['ALREADY_REGISTERED', takenText],
  ['SUPERSEDED', takenText],
  ['INVALID_FIELD', ''],
  ['PERMISSION_DENIED', ''],
]);

interface Registered {
  readonly incarnation: number;
  readonly leaseId: number;
}

/** Copies in one namespace of Rollcall. Each write names the incarnation, so it never replaces a real registration. */
export class RollcallTarget implements Target {
  readonly hasPureCopyOf = true;
  readonly #client: RollcallClient;
  readonly #name: string;
  readonly #namespace: string;
  readonly #isPersistent: boolean;
  readonly #leaseMs: number;
  /** By service and id. */
  #registered = new Map<string, Registered>();
  /** The lease shared by all copies; 0: none yet. */
  #leaseId = 0;
  #onLeaseLost: (() => void) | undefined;

  /** @param isPersistent The copies get no lease. */
  constructor(client: RollcallClient, { kind, name, namespace }: RegistryConfig, isPersistent: boolean) {
    this.#client = client;
    this.#name = name;
    this.#namespace = namespace;
    this.#isPersistent = isPersistent;
    this.#leaseMs = copyLeaseOf(kind).ttlMs;
  }

  async read(signal: AbortSignal): Promise<readonly Copy[]> {
    const instances = await this.#instances(signal);
    this.#registered = new Map(
      instances.map((each) => [keyOf(each), { incarnation: each.incarnation, leaseId: each.leaseId }]),
    );
    // The source has just responded, so the lease may be renewed.
    if (!this.#isPersistent)
      this.#leaseId = await this.#renewed([this.#leaseId, ...instances.map(({ leaseId }) => leaseId)], signal);
    const isOwn = (leaseId: number): boolean => leaseId === this.#leaseId && (this.#isPersistent || leaseId !== 0);
    return instances.map((each) => ({ ...copyOfInstance(each), ...(isOwn(each.leaseId) ? {} : { content: '' }) }));
  }

  /** Keeps the copies while the source is silent. */
  async renew(signal: AbortSignal): Promise<void> {
    const known = this.#leaseId === 0 ? (await this.#instances(signal)).map(({ leaseId }) => leaseId) : [this.#leaseId];
    if ((await this.#renewed(known, signal)) === 0 && known.includes(this.#leaseId)) this.#onLeaseLost?.();
  }

  /** Resolves once `renew` finds that the lease has ended, and the copies with it. */
  untilChanged(signal: AbortSignal): Promise<void> {
    return untilCalled<void>((listener) => {
      this.#onLeaseLost = listener;
      return () => (this.#onLeaseLost = undefined);
    }, signal);
  }

  copyOf(service: string, original: Original, from: string): Copy | Unusable {
    return copyInRollcall(original, { name: this.#name, service, from });
  }

  async write(copies: readonly Copy[], signal: AbortSignal): Promise<readonly RejectedCopy[]> {
    if (!this.#isPersistent)
      this.#leaseId ||= (await this.#client.grantLease({ ttlMs: this.#leaseMs, signal })).leaseId;
    // An update keeps the incarnation, so that callers do not mistake the instance for a new one.
    const isChange = (copy: Copy): boolean => this.#registered.get(keyOf(copy))?.leaseId === this.#leaseId;
    const changes = copies.filter(isChange);
    const rejections: RejectedCopy[] = [];
    for (const batch of batchesOf(copies.filter((copy) => !isChange(copy))))
      await this.#register(batch, rejections, signal);
    const update = async (copy: Copy): Promise<void> => {
      const incarnation = this.#registered.get(keyOf(copy))?.incarnation ?? 0;
      try {
        await this.#client.update({ instance: this.#instanceOf(copy), incarnation, signal });
      } catch (error) {
        if (!(error instanceof ClientError) || error.reason !== 'UNKNOWN_INSTANCE') throw error;
        this.#registered.delete(keyOf(copy));
        await this.#register([copy], rejections, signal);
      }
    };
    return [...(await changeEach(changes, update, reasonOf)), ...rejections];
  }

  remove(copies: readonly Copy[], signal: AbortSignal): Promise<readonly RejectedCopy[]> {
    const deregister = async (copy: Copy): Promise<void> => {
      const { incarnation } = this.#registered.get(keyOf(copy)) ?? {};
      if (incarnation === undefined) return;
      const key = { namespace: this.#namespace, service: copy.service, id: copy.id };
      await this.#client
        .deregister({ ...key, incarnation, reason: `the sync ${this.#name} no longer copies it`, signal })
        .catch((error: unknown) => {
          if (!(error instanceof ClientError) || error.reason !== 'SUPERSEDED') throw error;
        });
      this.#registered.delete(keyOf(copy));
    };
    return changeEach(copies, deregister, reasonOf);
  }

  /**
   * Takes the calls from the copies of these originals, except those of gateways that can confirm the address. The next
   * sync sees that they differ from their originals.
   */
  async withdraw(originalIds: readonly string[]): Promise<void> {
    const ids = new Set(originalIds.map((id) => copyIdOf(id, this.#name)));
    const copies = (await this.#instances()).filter(({ id }) => ids.has(id));
    const changes = copies.map((copy) => {
      const instance = { ...this.#instanceOf(copyOfInstance(copy)), ...withdrawal(copy) };
      return this.#client.update({ instance, incarnation: copy.incarnation });
    });
    // One that fails must not keep the others callable.
    await Promise.allSettled(changes);
    await Promise.all(changes);
  }

  async hasOthers(service: string, signal: AbortSignal): Promise<boolean> {
    const filter = { callable: true, except: [this.#ownFilter] };
    const { endpoints } = await this.#client.resolve(service, {
      namespace: this.#namespace,
      filter,
      limit: 1,
      caller: inspectingCaller,
      signal,
    });
    return endpoints.length > 0;
  }

  get #ownFilter() {
    return { metadata: [{ key: syncKey, equals: this.#name }] };
  }

  async #instances(signal?: AbortSignal) {
    const options = { namespace: this.#namespace, filter: this.#ownFilter, timeoutMs: readMsMax, signal };
    return (await this.#client.discoverStream(options)).instances;
  }

  /** The first of these leases that this identity can renew; 0: none. */
  async #renewed(leaseIds: readonly number[], signal: AbortSignal): Promise<number> {
    for (const leaseId of new Set(leaseIds)) {
      try {
        // Check the TTL: any program can set the sync's metadata key, and copies must not end with its session.
        if (leaseId !== 0 && (await this.#client.renewLease({ leaseId, signal })).ttlMs === this.#leaseMs)
          return leaseId;
      } catch (error) {
        if (!(error instanceof ClientError) || !['UNKNOWN_LEASE', 'PERMISSION_DENIED'].includes(error.reason))
          throw error;
      }
    }
    return 0;
  }

  /** Registers a batch. A batch is rejected as a whole, so bisect it to find the offending instances. */
  async #register(batch: readonly Copy[], rejections: RejectedCopy[], signal: AbortSignal): Promise<void> {
    const lifetime: Lifetime = this.#isPersistent ? { persistent: true } : { leaseId: this.#leaseId };
    const instances = batch.map((copy) => {
      const ifIncarnation = this.#registered.get(keyOf(copy))?.incarnation;
      return { ...this.#instanceOf(copy), ifIncarnation, ifAbsent: ifIncarnation === undefined };
    });
    try {
      const { leaseId, results } = await this.#client.batchRegister({ instances, lifetime, signal });
      for (const [i, copy] of batch.entries()) {
        this.#registered.set(keyOf(copy), { incarnation: results[i]?.incarnation ?? 0, leaseId });
      }
    } catch (error) {
      const reason = reasonOf(error);
      if (reason === undefined) throw error;
      if (batch.length === 1) return void rejections.push({ copy: batch[0] as Copy, reason });
      const middle = Math.floor(batch.length / 2);
      for (const half of [batch.slice(0, middle), batch.slice(middle)]) await this.#register(half, rejections, signal);
    }
  }

  #instanceOf({ content, id, service }: Copy): InstanceInput {
    return { ...(JSON.parse(content) as InstanceInput), namespace: this.#namespace, service, id };
  }
}

/** Undefined: the error is not about one copy. */
function reasonOf(error: unknown): string | undefined {
  if (!(error instanceof ClientError) || !reasons.has(error.reason)) return undefined;
  return reasons.get(error.reason) || `Rollcall rejects it: ${error.message}`;
}

function batchesOf(copies: readonly Copy[]): readonly (readonly Copy[])[] {
  const batches: Copy[][] = [];
  let units = Number.POSITIVE_INFINITY;
  for (const copy of copies) {
    const own = copy.content.length + copy.service.length + copy.id.length + apiLimits.namespaceBytesMax;
    if (units + own > batchUnitsMax || batches.at(-1)?.length === apiLimits.batchItemsMax) {
      batches.push([]);
      units = 0;
    }
    batches.at(-1)?.push(copy);
    units += own;
  }
  return batches;
}

function keyOf({ id, service }: { readonly service: string; readonly id: string }): string {
  return `${service}/${id}`;
}
