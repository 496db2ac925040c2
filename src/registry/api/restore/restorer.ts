import type { Clock } from '../../../base/clock.ts';
import { WireWriter } from '../../../base/encoding/wire-writer.ts';
import { RollcallError } from '../../../domain/errors.ts';
import { originOf } from '../../../domain/instances/copy-marks.ts';
import { restoreLimits } from '../../../domain/limits/restore-limits.ts';
import { TimeSlices } from '../../../base/time-slices.ts';
import type { Replica } from '../../../core/replica/types.ts';
import { metaOf, specOf, withStatus } from '../../../core/state-machine/codecs/view-codec.ts';
import type { InstanceChange, InstanceName } from '../../../core/state-machine/types.ts';
import type { RestoreInstancesResponse, RestoreOutcome, RestoreResult } from '../../../gen/responses.ts';
import { rollcall } from '../../../gen/rollcall.js';
import type { Access } from '../../auth/access.ts';
import { checkOf } from '../../health/check.ts';
import type { Admission } from '../admission.ts';
import { type CommandSubject, writeAllowed } from '../allowed-commands.ts';
import { serviceTarget } from '../../auth/permissions.ts';
import { needFeature } from '../caught-up.ts';
import { rewriteChecks } from '../check-headers.ts';
import { tables } from '../decoding/request-tables.ts';
import { writeHeader } from '../fresh-state.ts';
import { printedName } from '../rejection.ts';
import type { Caller } from '../types.ts';
import { AddressHolders, type RemovedInstance } from './address-holders.ts';
import type { Removal, RestoreRequest } from './parse-restore.ts';

/** What to write, or why not. */
export type RestorePlan = RestoredSpec | 'registered' | 'managed';

export interface RestorerOptions {
  readonly access: Access;
  readonly admission: Admission;
  readonly clock: Clock;
  readonly replica: Replica;
  /** Resolves with undefined unless the instance is a Consul registration. */
  readonly planConsul: (removed: RemovedInstance) => Promise<RestorePlan | undefined>;
}

type Candidate = RemovedInstance & RestoredSpec & { readonly index: number };

/** An instance whose checks must pass again. */
interface RestoredSpec {
  readonly spec: Uint8Array;
  /** A rollcall.v1.CheckFailure; 0: none. */
  readonly failure: number;
  /** Its node and id in Consul's API, which must be unique too. */
  readonly consulKey?: string;
}

const { CheckFailure, CheckKind, InstanceStatus } = rollcall.v1;

/** Registers removed instances again. Their specs come from the history, since clients may see redacted ones. */
export class Restorer {
  readonly #options: RestorerOptions;
  readonly #slices: TimeSlices;

  constructor(options: RestorerOptions) {
    this.#options = options;
    this.#slices = new TimeSlices(options.clock);
  }

  restore({ dryRun, reason, removals }: RestoreRequest, caller: Caller): Promise<RestoreInstancesResponse> {
    const { access, admission, replica } = this.#options;
    return admission.run('write', caller, async () => {
      await replica.readBarrier();
      access.check('RestoreInstances', caller);
      await needFeature(replica, 'removals', 'separate-checks');
      const { results, writes } = await this.#plan(removals, caller);
      let { revision } = replica.state.position;
      const write = async (candidate: Candidate): Promise<void> => {
        const written = await this.#write(candidate, caller, reason);
        if (written === undefined) results[candidate.index] = resultOf('registered');
        else revision = Math.max(revision, written);
      };
      if (!dryRun) while (writes.length > 0) await Promise.all(writes.splice(0, restoreLimits.writesMax).map(write));
      return { header: writeHeader(replica, revision), results };
    });
  }

  async #plan(
    removals: readonly Removal[],
    caller: Caller,
  ): Promise<{ results: RestoreResult[]; writes: Candidate[] }> {
    const { access, replica } = this.#options;
    const results = removals.map(() => resultOf('restored'));
    const candidates: Candidate[] = [];
    for (const [index, removal] of removals.entries()) {
      const found = await this.#examine(removal, caller);
      if (typeof found === 'object') candidates.push({ index, ...found });
      else results[index] = resultOf(found);
    }
    const holders = new AddressHolders(replica, this.#slices);
    await holders.scan(candidates);
    const writes: Candidate[] = [];
    const consulKeys = new Set<string | undefined>();
    // The last user of an address or a Consul id gets it.
    for (const candidate of candidates.toSorted((a, b) => b.revision - a.revision)) {
      const holder = await holders.successorOf(candidate);
      if (candidate.consulKey !== undefined && consulKeys.has(candidate.consulKey)) {
        results[candidate.index] = resultOf('registered');
      } else if (holder === undefined) {
        consulKeys.add(candidate.consulKey);
        holders.add(candidate.view);
        writes.push(candidate);
      } else {
        const isVisible = access.sees(caller, serviceTarget(holder));
        results[candidate.index] = resultOf('occupied', isVisible ? holder : undefined);
      }
    }
    return { results, writes };
  }

  async #examine(removal: Removal, caller: Caller): Promise<(RemovedInstance & RestoredSpec) | RestoreOutcome> {
    const { access, planConsul, replica } = this.#options;
    const { name } = removal;
    if (access.enforcement === 'on' && !access.may(caller, 'register', serviceTarget(name))) return 'denied';
    if (replica.state.view(name.namespace, name.service, name.id) !== undefined) return 'registered';
    const view = await this.#slices.run(() => this.#removedView(removal));
    if (view === undefined) return 'unknown';
    if (originOf(rollcall.v1.InstanceView.decode(view).spec?.metadata ?? {}) !== undefined) return 'managed';
    if (metaOf(view).leaseId !== 0) return 'leased';
    const plan = (await planConsul({ view, ...removal })) ?? restoredSpec(view);
    return typeof plan === 'string' ? plan : { view, ...removal, ...plan };
  }

  #removedView({ name, revision }: Removal): Uint8Array | undefined {
    const { state } = this.#options.replica;
    if (revision <= state.historyFloor || revision > state.position.revision) return undefined;
    for (const event of state.changes(name.namespace, name.service, revision - 1, revision)) {
      if (event.kind === 'delete' && event.name.id === name.id) return event.before;
    }
    return undefined;
  }

  /** Resolves with the revision, or with undefined if the id was registered meanwhile. */
  async #write({ failure, name, spec }: Candidate, caller: Caller, reason: string): Promise<number | undefined> {
    const { access, replica } = this.#options;
    const item: InstanceChange = {
      kind: 'put-checked',
      name,
      spec,
      failure,
      ifRevision: 0,
      isStatusOnly: false,
      term: 0,
    };
    const body = { kind: 'change-instances', items: [item] } as const;
    const subject: CommandSubject = {
      method: 'Register',
      services: () => [serviceTarget(name)],
      target: printedName(name),
    };
    try {
      return (await writeAllowed(access, replica, { body, caller, reason, requestId: '', subject })).revision;
    } catch (error) {
      if (error instanceof RollcallError && error.reason === 'CHANGED_MEANWHILE') return undefined;
      throw error;
    }
  }
}

function resultOf(outcome: RestoreOutcome, holder?: InstanceName): RestoreResult {
  return { outcome, holder };
}

/** Edits the stored bytes, so that unknown fields survive. Any other status than UP was set on purpose, and stays. */
function restoredSpec(view: Uint8Array): RestoredSpec {
  const { probes, silenceMs } = checkOf(view) ?? {};
  const spec = specOf(view);
  const failure = silenceMs === undefined ? 0 : CheckFailure.CHECK_FAILURE_SILENT;
  const status = rollcall.v1.InstanceSpec.decode(spec).status || InstanceStatus.INSTANCE_STATUS_UP;
  if (probes === undefined || status !== InstanceStatus.INSTANCE_STATUS_UP) return { spec, failure };
  return { spec: withStatus(rewriteChecks(spec, awaitingPass), InstanceStatus.INSTANCE_STATUS_STARTING), failure };
}

function awaitingPass(check: Uint8Array): Uint8Array {
  const { awaitsPass, kind } = rollcall.v1.HealthCheck.decode(check);
  if (awaitsPass || kind === CheckKind.CHECK_KIND_TTL) return check;
  return new WireWriter().raw(check).uint(tables.HealthCheck.fields.awaits_pass.number, 1).finish();
}
