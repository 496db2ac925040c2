import { X509Certificate } from 'node:crypto';
import { peerMessage } from '../../../base/encoding/peer-message.ts';
import type { ServiceName } from '../../../core/state-machine/interfaces.ts';
import { policyTableLimits } from '../../../core/state-machine/tables/policy-table.ts';
import { identityLimits } from '../../../domain/limits/identity-limits.ts';
import { type Holding, quotaKeyOf, type Quotas, type SharedQuota } from '../../../domain/limits/shared-quota.ts';
import { rootIdOf } from '../../../domain/security/chains.ts';
import { programNameOf } from '../../../domain/security/relays.ts';
import * as wire from '../../../gen/peer-queries.ts';
import type { RootUse } from '../../../gen/responses.ts';
import { serviceTarget } from '../../auth/permissions.ts';
import { type PeerQuery, requestAll } from '../../../core/replica/request-all.ts';
import type { Caller } from '../types.ts';
import type { IdentityParts, IssuerOf, SyncRequest } from './identity-types.ts';
import { relayedInstances } from './relayed-instances.ts';

/** The last report of a program with an identity. */
export interface Program extends Pick<SyncRequest, 'expiresMs' | 'failure' | 'program' | 'roots' | 'usedRoots'> {
  /** `namespace/service`. */
  readonly target: string;
  /** The revision of its last response. */
  readonly sentRevision: number;
  /** The revision that it has applied. Programs of 0.2.0 confirm a response only by their next report. */
  readonly confirmedRevision: number;
  /** Monotonic. Without another report by then, it counts as stopped. */
  readonly untilMs: number;
  readonly holding: Holding;
}

export interface RootUses {
  readonly uses: readonly RootUse[];
  readonly programs: number;
  /** No member has started so recently that it may lack reports. */
  readonly isSettled: boolean;
  readonly silentMembers: readonly string[];
  /** The ids of some further roots that programs depend on. */
  readonly otherRoots: readonly string[];
  /** Programs that lack the revision. */
  readonly behind: number;
}

const { programsListedMax } = identityLimits;
const { rootsMax } = policyTableLimits;
const max = {
  roots: rootsMax,
  addedRoots: rootsMax,
  otherRoots: rootsMax,
  uses: 2 * rootsMax,
  issuers: 1,
  lackingPrograms: programsListedMax,
  dependentPrograms: programsListedMax,
};
const messages: PeerQuery<wire.RootUsesRequest, wire.RootUsesResponse> = {
  query: peerMessage('request for root uses', {
    write: wire.writeRootUsesRequest,
    read: (reader) => wire.readRootUsesRequest(reader, max),
  }),
  response: peerMessage('root uses', {
    write: wire.writeRootUsesResponse,
    read: (reader) => wire.readRootUsesResponse(reader, max),
  }),
};
const missedReportsMax = 3;
/** Programs reconnect to a member that has returned, and report, within this time. */
const settledMs = 30_000;

/** The programs that report to this member. */
export class Programs {
  readonly #parts: IdentityParts;
  readonly #quota: SharedQuota;
  /** The oldest report first. */
  readonly #byKey = new Map<string, Program>();

  /** @param issuerOf Of this member. */
  constructor(parts: IdentityParts, quotas: Quotas, issuerOf: IssuerOf) {
    this.#parts = parts;
    this.#quota = quotas.create('identity_programs', identityLimits.programsMax);
    const startMs = parts.clock.monotonicMs();
    parts.replica.onQuery('root-uses', async (_from, bytes) => {
      const all = this.all();
      const { addedRoots, revision, roots } = messages.query.decode(bytes);
      const uses = [...roots, ...addedRoots].map((root) => ({
        ...useOf(root, all),
        issuers: typeof issuerOf(root) === 'string' ? [] : [parts.replica.memberId],
      }));
      // Programs with the certificates of another issuer name no roots that they trust.
      const used = new Set(all.flatMap((each) => (each.roots.length > 0 ? each.usedRoots : [])));
      return messages.response.encode({
        uses,
        otherRoots: [...used].filter((root) => !uses.some(({ id }) => id === root)).slice(0, rootsMax),
        behind: all.filter(({ confirmedRevision }) => confirmedRevision < revision).length,
        programs: all.length,
        settled: parts.clock.monotonicMs() - startMs >= settledMs,
      });
    });
  }

  /** The interval of reports. */
  get nextMs(): number {
    return Math.max(identityLimits.syncMsMin, Math.ceil((1_000 * this.#byKey.size) / identityLimits.syncsPerSecond));
  }

  all(): Program[] {
    const nowMs = this.#parts.clock.monotonicMs();
    return [...this.#byKey.values()].filter(({ untilMs }) => untilMs > nowMs);
  }

  /** Counts only registered relays, since another program of the service, such as a job, must not stand in for one. */
  confirmedRelays(name: ServiceName, revision: number): number {
    const own = this.all().filter((each) => each.target === serviceTarget(name) && each.confirmedRevision >= revision);
    const names = new Set(own.map(({ program }) => program));
    const { identities } = relayedInstances(this.#parts.view, name);
    return [...identities.keys()].filter((id) => names.has(programNameOf(id))).length;
  }

  /** Returns the revision that this report confirms. */
  note(request: SyncRequest, caller: Caller): number {
    this.#forgetStopped();
    const key = keyOf(request, caller);
    const last = this.#byKey.get(key);
    const { clusterId, state } = this.#parts.replica;
    const { expiresMs, failure, program, roots, run, usedRoots } = request;
    const sentRevision = state.position.revision;
    const stated = run && (run.clusterId === clusterId ? Math.min(run.revision, sentRevision) : 0);
    const confirmedRevision = stated ?? last?.sentRevision ?? 0;
    const holding = last?.holding ?? this.#quota.acquire(quotaKeyOf(caller), () => this.#byKey.delete(key));
    // The program still gets its roots and rule.
    if (holding === undefined) return confirmedRevision;
    this.#store(key, {
      target: serviceTarget(request),
      program,
      expiresMs,
      failure,
      roots,
      usedRoots,
      holding,
      sentRevision,
      confirmedRevision,
    });
    return confirmedRevision;
  }

  /** A known program has lost its permission, so it cannot report that its renewals will fail. */
  noteDenial(request: SyncRequest, caller: Caller, failure: string): void {
    const key = keyOf(request, caller);
    const last = this.#byKey.get(key);
    if (last !== undefined) this.#store(key, { ...last, failure, expiresMs: request.expiresMs });
  }

  /** Of the whole cluster. @param roots PEM. */
  async rootUses(roots: readonly string[], revision: number = 0): Promise<RootUses> {
    const query = { roots: roots.slice(0, rootsMax), addedRoots: roots.slice(rootsMax), revision };
    const responses = await requestAll(this.#parts.replica, 'root-uses', messages, query);
    const given = responses.flatMap(({ response }) => response ?? []);
    const sum = (counts: readonly number[]): number => counts.reduce((all, count) => all + count, 0);
    const uses = roots.map((root, i) => {
      const parts = given.flatMap((each) => each.uses[i] ?? []);
      return {
        ...useOf(root, []),
        issuers: parts.flatMap(({ issuers }) => issuers),
        lacking: sum(parts.map(({ lacking }) => lacking)),
        lackingPrograms: parts.flatMap(({ lackingPrograms }) => lackingPrograms),
        dependent: sum(parts.map(({ dependent }) => dependent)),
        dependentPrograms: parts.flatMap(({ dependentPrograms }) => dependentPrograms),
      };
    });
    const silentMembers = responses.filter(({ response }) => response === undefined).map(({ member }) => member);
    return {
      uses,
      programs: sum(given.map(({ programs }) => programs)),
      silentMembers,
      otherRoots: [...new Set(given.flatMap(({ otherRoots }) => otherRoots))],
      behind: sum(given.map(({ behind }) => behind)),
      isSettled: given.every(({ settled }) => settled),
    };
  }

  #store(key: string, program: Omit<Program, 'untilMs'>): void {
    this.#byKey.delete(key);
    this.#byKey.set(key, { ...program, untilMs: this.#parts.clock.monotonicMs() + missedReportsMax * this.nextMs });
  }

  #forgetStopped(): void {
    const nowMs = this.#parts.clock.monotonicMs();
    for (const [key, { holding, untilMs }] of this.#byKey) {
      if (untilMs > nowMs) return;
      holding.release();
      this.#byKey.delete(key);
    }
  }
}

function keyOf(request: SyncRequest, { origin }: Caller): string {
  return `${serviceTarget(request)} ${origin.replace(/:\d+$/, '')} ${request.program}`;
}

function useOf(pem: string, programs: readonly Program[]): Omit<RootUse, 'issuers'> {
  const root = new X509Certificate(pem);
  const id = rootIdOf(root);
  // Programs with the certificates of another issuer name no roots.
  const lacking = programs.filter(({ roots }) => roots.length > 0 && !roots.includes(id));
  const dependent = programs.filter(({ usedRoots }) => usedRoots.includes(id));
  const names = (some: readonly Program[]): string[] =>
    some.slice(0, programsListedMax).map(({ program, target }) => `${target}/${program}`);
  return {
    id,
    subject: (root.subject ?? '').replaceAll('\n', ', '),
    expiryTimeMs: Date.parse(root.validTo),
    lacking: lacking.length,
    lackingPrograms: names(lacking),
    dependent: dependent.length,
    dependentPrograms: names(dependent),
  };
}
