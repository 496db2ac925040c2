import { InvariantError } from '../../../base/assert.ts';
import type { ServiceName } from '../../../core/state-machine/interfaces.ts';
import {
  callerRuleOf,
  type CallersPolicy,
  decodePolicyResult,
  encodePolicyCommand,
  isEmptyPolicy,
  policiesOf,
  type Policy,
  policyOf,
  type PolicyRecord,
  policyTableName,
  trustName,
  type TrustPolicy,
} from '../../../core/state-machine/tables/policy-table.ts';
import { runsPerCommandMax, runTableName, servicesWithRuns } from '../../../core/state-machine/tables/run-table.ts';
import type { TableReader } from '../../../core/state-machine/tables/table.ts';
import { invalidField, RollcallError } from '../../../domain/errors.ts';
import { levelAllows } from '../../../domain/feature-levels.ts';
import { identityLimits } from '../../../domain/limits/identity-limits.ts';
import type { Quotas } from '../../../domain/limits/shared-quota.ts';
import type { SeenCaller } from '../../../domain/security/relays.ts';
import { defaultTrustDomain, serviceOfId, trustDomainOf } from '../../../domain/security/spiffe-id.ts';
import { namesOf } from '../../../domain/service-target.ts';
import type * as wire from '../../../gen/responses.ts';
import { type GuardedMethod, serviceTarget } from '../../auth/permissions.ts';
import type { Admission } from '../admission.ts';
import { writeAllowed } from '../allowed-commands.ts';
import { needFeature } from '../caught-up.ts';
import { readHeader, writeHeader } from '../fresh-state.ts';
import { tableChange } from '../table-change.ts';
import type { MapEdge } from '../map/map-types.ts';
import { checkCapacity } from '../traffic/policies.ts';
import type { Caller } from '../types.ts';
import { completedRule, enforcingRiskOf, returnedRule, riskOf } from './caller-rules.ts';
import { securedEdges } from './edge-security.ts';
import type {
  ForgetProgramsRequest,
  IdentityParts,
  IssueRequest,
  IssuerOf,
  SetCallersRequest,
  SetTrustRequest,
  SyncRequest,
} from './identity-types.ts';
import { Issuing } from './issuing.ts';
import { Programs } from './programs.ts';
import { programsOf, recordChange, runChange, runsToForget, stalePrograms } from './run-records.ts';
import { relayedInstances } from './relayed-instances.ts';
import { rootsAtStake, trustRiskOf } from './root-changes.ts';
import { Sightings } from './sightings.ts';

export interface IdentityApiOptions extends IdentityParts {
  readonly admission: Admission;
  readonly quotas: Quotas;
  /** Default: the member has no issuer. */
  readonly issuerOf?: IssuerOf | undefined;
}

interface PolicyWrite extends ServiceName {
  readonly method: GuardedMethod;
  readonly policy: Policy;
  /** Of the policy that it replaces; 0: none. */
  readonly revision: number;
  readonly reason: string;
  readonly caller: Caller;
}

const { instancesListedMax } = identityLimits;
const noGaps = { behind: 0, stalePrograms: [], silentMembers: [] };
const noRule: CallersPolicy = {
  kind: 'callers',
  mode: 'open',
  identity: '',
  callers: [],
  serverName: '',
  clusterId: '',
};

/** Issues certificates for services, and keeps their roots and rules. */
export class IdentityApi {
  readonly issuing: Issuing;
  readonly programs: Programs;
  readonly sightings: Sightings;
  readonly #options: IdentityApiOptions;
  #rulesChangedAt = 0;

  constructor(options: IdentityApiOptions) {
    this.#options = options;
    this.issuing = new Issuing(options, options.issuerOf ?? (() => 'it has no TLS files'));
    this.programs = new Programs(options, options.quotas, (root) => this.issuing.issuerOf(root));
    this.sightings = new Sightings(options, this.programs);
  }

  issue(request: IssueRequest, caller: Caller): Promise<wire.IssueIdentityResponse> {
    return this.#run('read', 'IssueIdentity', request, caller, async () => {
      await this.#checkRestoredRoot();
      return { chain: await this.issuing.issue(request, caller) };
    });
  }

  async sync(request: SyncRequest, caller: Caller): Promise<wire.SyncIdentityResponse> {
    try {
      return await this.#run('read', 'SyncIdentity', request, caller, () => this.#synced(request, caller));
    } catch (error) {
      const isDenied = error instanceof RollcallError && /^(?:PERMISSION_DENIED|UNAUTHENTICATED)$/.test(error.code);
      if (isDenied) this.programs.noteDenial(request, caller, error.message);
      throw error;
    }
  }

  getTrust(caller: Caller): Promise<wire.GetTrustResponse> {
    return this.#run('read', 'GetTrust', trustName, caller, async () => {
      const { access, replica } = this.#options;
      const header = readHeader(replica, 'linearizable');
      if (!this.#isAvailable) return { header, trust: undefined, revision: 0, uses: [], programs: 0, ...noGaps };
      const { policy: trust, revision = 0 } = policyOf(this.#table, 'trust', trustName) ?? {};
      const { behind, programs, silentMembers, uses } = await this.programs.rootUses(trust?.roots ?? [], revision);
      const sees = (name: string): boolean => access.sees(caller, name.split('/', 2).join('/'));
      const visible = (names: readonly string[]): string[] =>
        names.filter(sees).slice(0, identityLimits.programsListedMax);
      const shown = uses.map((use) => ({
        ...use,
        lackingPrograms: visible(use.lackingPrograms),
        dependentPrograms: visible(use.dependentPrograms),
      }));
      const stale = new Set(this.#lackingRoots().map((name) => (sees(name) ? name : '*')));
      const gaps = { silentMembers, behind, stalePrograms: [...stale].slice(0, instancesListedMax) };
      return { header, trust, revision, uses: shown, programs, ...gaps };
    });
  }

  setTrust(request: SetTrustRequest, caller: Caller): Promise<wire.SetTrustResponse> {
    return this.#run('write', 'SetTrust', trustName, caller, async () => {
      const { clock, replica } = this.#options;
      const policy: TrustPolicy = { kind: 'trust', ...request.trust, clusterId: replica.clusterId };
      const present = policyOf(this.#table, 'trust', trustName);
      if (present !== undefined && isSame(present.policy, policy))
        return { header: readHeader(replica, 'linearizable') };
      const revision = expectedRevision(present, request.ifRevision);
      if (present !== undefined && present.policy.domain !== policy.domain) {
        throw invalidField(
          'trust.domain',
          `is ${policy.domain}, but all identities have ${present.policy.domain}; keep that`,
        );
      }
      if (!request.force) {
        const uses = await this.programs.rootUses(rootsAtStake(present?.policy, policy));
        rejectRisk(trustRiskOf(present?.policy, policy, { ...uses, stale: this.#lackingRoots() }, clock.wallMs()));
      }
      const write = { method: 'SetTrust', ...trustName, policy, revision, reason: request.reason, caller } as const;
      return { header: writeHeader(replica, await this.#write(write)) };
    });
  }

  getCallers(name: ServiceName, caller: Caller): Promise<wire.GetCallersResponse> {
    return this.#run('read', 'GetCallers', name, caller, async () => {
      const { access, replica, view } = this.#options;
      const header = readHeader(replica, 'linearizable');
      if (name.service === '' || !this.#isAvailable) {
        const rules = Array.from(policiesOf(this.#table, 'callers'), ({ policy, ...record }) => ({
          ...record,
          rule: { ...policy, callers: [] },
        }));
        const visible = rules.filter((record) => access.sees(caller, serviceTarget(record)));
        return { header, rules: visible, seen: [], withoutRelay: [], exposed: [], unrelayedEndpoints: [], ...noGaps };
      }
      const record = policyOf(this.#table, 'callers', name);
      const { exposed, identities, unrelayedEndpoints, withoutRelay } = relayedInstances(view, name);
      const { services, ...rest } = await this.sightings.gather(serviceTarget(name), record?.revision, identities.size);
      return {
        header,
        rules: record === undefined ? [] : [{ ...record, rule: record.policy }],
        seen: record === undefined ? [] : this.#shown(services.get(serviceTarget(name)) ?? [], record, caller),
        withoutRelay: withoutRelay.slice(0, instancesListedMax),
        exposed: exposed.slice(0, instancesListedMax),
        unrelayedEndpoints: unrelayedEndpoints.slice(0, instancesListedMax),
        stalePrograms: stalePrograms(this.#options, name, 'rule').slice(0, instancesListedMax),
        ...rest,
      };
    });
  }

  setCallers(request: SetCallersRequest, caller: Caller): Promise<wire.SetCallersResponse> {
    return this.#run('write', 'SetCallers', request, caller, async () => {
      const { access, clock, replica, view } = this.#options;
      const { force, namespace, reason, service } = request;
      const target = serviceTarget(request);
      const present = policyOf(this.#table, 'callers', request);
      const rule =
        request.rule && completedRule({ ...request.rule, clusterId: replica.clusterId }, request, this.#domain);
      if (rule !== undefined && rule.identity !== present?.policy.identity)
        access.check('SetCallers', caller, () => this.#servicesOf(rule, request));
      if (isSame(present?.policy, rule)) return { header: readHeader(replica, 'linearizable'), rule };
      const revision = expectedRevision(present, request.ifRevision);
      // Relays and callers would keep a rule that they have from another cluster, or whose removal they cannot follow.
      if (rule === undefined && (present?.policy.mode !== 'open' || present.policy.clusterId !== replica.clusterId)) {
        throw invalidField('rule', `cannot be removed while ${service} may be protected; set the mode open first`);
      }
      const tls = policyOf(this.#table, 'tls', request)?.policy;
      const xdsRisk = enforcingRiskOf(service, present?.policy, rule, tls);
      if (xdsRisk !== undefined) throw new RollcallError('CALLS_AT_RISK', xdsRisk);
      if (!force) {
        const instances = relayedInstances(view, request);
        const { services, ...rest } = await this.sightings.gather(target, revision, instances.identities.size);
        const [seen, hasTlsPolicy] = [services.get(target) ?? [], tls !== undefined];
        const surroundings = {
          ...instances,
          ...rest,
          seen,
          hasTlsPolicy,
          clusterId: replica.clusterId,
          nowMs: clock.wallMs(),
        };
        rejectRisk(riskOf(present?.policy, rule, surroundings));
      }
      const write = {
        method: 'SetCallers',
        namespace,
        service,
        policy: rule ?? noRule,
        revision,
        reason,
        caller,
      } as const;
      const header = writeHeader(replica, await this.#write(write));
      if (rule === undefined) await this.sightings.store(target, []);
      return { header, rule };
    });
  }

  forgetPrograms(
    { programs, reason, ...name }: ForgetProgramsRequest,
    caller: Caller,
  ): Promise<wire.ForgetProgramsResponse> {
    return this.#run('write', 'ForgetPrograms', name, caller, async () => {
      const { access, replica } = this.#options;
      const target = serviceTarget(name);
      const runs = runsToForget(replica.state, name, programs);
      for (let at = 0; at < runs.length; at += runsPerCommandMax) {
        const some = runs.slice(at, at + runsPerCommandMax);
        const body = runChange({ ...name, stored: [], removed: some.map(({ key }) => key) });
        const audited = `${target} (${programsOf(some).join(' ')})`;
        const subject = { method: 'ForgetPrograms', services: () => [target], target: audited } as const;
        await writeAllowed(access, replica, { body, caller, reason, requestId: '', subject });
      }
      const forgotten = programsOf(runs).slice(0, instancesListedMax);
      return { header: readHeader(replica, 'linearizable'), forgotten };
    });
  }

  /** Marks the edges of the map, and adds those that only relays know. @param name As in the request for the map. */
  async secure(name: string, edges: readonly MapEdge[]): Promise<readonly MapEdge[]> {
    if (!this.#isAvailable || this.#table.count('callers') === 0) return edges;
    const { services } = await this.sightings.gather('');
    const byTarget = new Map<string, MapEdge[]>(Array.from(services.keys(), (target) => [target, []]));
    const others = edges.filter((edge) => byTarget.get(edge.target)?.push(edge) === undefined);
    const secured = [...byTarget].flatMap(([target, own]) => {
      const rule = this.#ruleOf(target);
      return rule === undefined ? own : securedEdges(target, own, rule, services.get(target) ?? []);
    });
    return [...others, ...secured.filter(({ caller, target }) => name === '' || caller === name || target === name)];
  }

  get #table(): TableReader {
    return this.#options.replica.state.table(policyTableName);
  }

  /** Below this level, older members would not understand queries about identities. */
  get #isAvailable(): boolean {
    return levelAllows(this.#options.replica.state.featureLevel, 'identities');
  }

  get #domain(): string {
    return policyOf(this.#table, 'trust', trustName)?.policy.domain ?? defaultTrustDomain;
  }

  /** The programs that have not confirmed the roots, as `namespace/service/program`. */
  #lackingRoots(): string[] {
    const all = [
      ...policiesOf(this.#table, 'callers'),
      ...servicesWithRuns(this.#options.replica.state.table(runTableName)),
    ];
    return [...new Map(all.map((name) => [serviceTarget(name), name]))].flatMap(([target, name]) =>
      stalePrograms(this.#options, name, 'roots').map((program) => `${target}/${program}`),
    );
  }

  /** A backup may have a root that was removed after a leak. A new program would trust it, and reach nobody. */
  async #checkRestoredRoot(): Promise<void> {
    const trust = policyOf(this.#table, 'trust', trustName)?.policy;
    if (trust === undefined || trust.clusterId === this.#options.replica.clusterId) return;
    const [use] = (await this.programs.rootUses(trust.roots)).uses;
    if (use === undefined || use.lacking === 0 || use.dependent > 0) return;
    const why = `the root ${use.id} comes from before a restore, and running programs do not trust it`;
    throw new RollcallError('NOT_ISSUING', `${why}; an administrator sets the current one with \`rollcall roots\``);
  }

  /** Those who decide or enforce the rule need all callers. Others get no name that they could not read elsewhere. */
  #shown(seen: readonly SeenCaller[], record: PolicyRecord<CallersPolicy>, caller: Caller): readonly SeenCaller[] {
    const { access } = this.#options;
    const target = serviceTarget(record);
    if (access.may(caller, 'admin', target) || access.may(caller, 'identify', target)) return seen;
    const listed = new Set(record.policy.callers);
    return seen.filter(({ name }) => {
      const service = serviceOfId(name);
      return service === undefined || listed.has(name) || access.sees(caller, serviceTarget(service));
    });
  }

  /** A rule with the identity of another service could lead calls there, so it concerns that service too. */
  #servicesOf({ identity }: CallersPolicy, name: ServiceName): string[] {
    const other = trustDomainOf(identity) === this.#domain ? serviceOfId(identity) : undefined;
    return [name, other ?? name].map(serviceTarget);
  }

  #ruleOf(target: string): CallersPolicy | undefined {
    const { namespace, service } = namesOf(target);
    return callerRuleOf(this.#table, { namespace, service });
  }

  async #synced(request: SyncRequest, caller: Caller): Promise<wire.SyncIdentityResponse> {
    const { replica } = this.#options;
    await this.#returnKept(request, caller).catch((error: unknown) => {
      // Another relay was first, or the cluster is full. The next report repeats it.
      if (!(error instanceof RollcallError)) throw error;
    });
    const changedAt = replica.state.table(policyTableName).changedAt('callers');
    if (changedAt !== this.#rulesChangedAt) this.sightings.retain((target) => this.#ruleOf(target) !== undefined);
    this.#rulesChangedAt = changedAt;
    if (callerRuleOf(this.#table, request) !== undefined)
      await this.sightings.note(serviceTarget(request), request.callers);
    const body = recordChange(this.#options, request, caller, this.programs.note(request, caller));
    if (body !== undefined) await replica.execute({ actor: '', origin: '', reason: '', requestId: '', body });
    return {
      header: readHeader(replica, 'linearizable'),
      trust: policyOf(this.#table, 'trust', trustName)?.policy,
      rule: callerRuleOf(this.#table, request),
      tls: policyOf(this.#table, 'tls', request)?.policy,
      nextMs: this.programs.nextMs,
    };
  }

  /** After a restore, callers and relays that start without files would otherwise not learn of the rule. */
  async #returnKept(request: SyncRequest, caller: Caller): Promise<void> {
    const { access, replica } = this.#options;
    const { keptRule, keptTls, namespace, service } = request;
    const present = policyOf(this.#table, 'callers', request);
    if (keptRule === undefined || [keptRule, present?.policy].some((rule) => rule?.clusterId === replica.clusterId))
      return;
    const kept = completedRule(keptRule, request, this.#domain);
    // Anybody may report while permissions are not enforced.
    if (!this.#servicesOf(kept, request).every((target) => access.may(caller, 'identify', target))) return;
    const write = { method: 'SyncIdentity', namespace, service, reason: 'kept by a relay', caller } as const;
    if (keptTls !== undefined && !isEmptyPolicy(keptTls) && policyOf(this.#table, 'tls', request) === undefined) {
      await this.#write({ ...write, policy: keptTls, revision: 0 });
    }
    const policy = returnedRule(present?.policy, kept);
    if (policy !== undefined) await this.#write({ ...write, policy, revision: present?.revision ?? 0 });
  }

  /** Resolves with the revision. */
  async #write({ caller, method, namespace, policy, reason, revision, service }: PolicyWrite): Promise<number> {
    const { access, replica } = this.#options;
    const name = { namespace, service };
    if (!isEmptyPolicy(policy)) checkCapacity(replica.state, { ...name, policy }, caller.actor);
    const targets = service === '' ? [] : [serviceTarget(name)];
    const result = await writeAllowed(access, replica, {
      body: tableChange(
        policyTableName,
        encodePolicyCommand({ kind: 'set-if', ...name, policy, revision }),
        policy.kind,
      ),
      caller,
      reason,
      requestId: '',
      subject: { method, services: () => targets, target: auditText(name, policy) },
    });
    if (result.kind !== 'table-changed') throw new InvariantError(`${method} answered with ${result.kind}`);
    if (!decodePolicyResult(result.result).existed) throw changedMeanwhile();
    return result.revision;
  }

  #run<Reply>(
    kind: 'read' | 'write',
    method: GuardedMethod,
    name: ServiceName,
    caller: Caller,
    run: () => Promise<Reply>,
  ): Promise<Reply> {
    const { access, admission, replica } = this.#options;
    return admission.run(kind, caller, async () => {
      await replica.readBarrier();
      access.check(method, caller, () => (name.service === '' ? [] : [serviceTarget(name)]));
      // Commands such as `apply` read the rules and roots during an upgrade too, when there are none.
      if (method !== 'GetCallers' && method !== 'GetTrust')
        await needFeature(replica, name.service === '' ? 'trust' : 'service', 'identities');
      return run();
    });
  }
}

function auditText(name: ServiceName, policy: Policy): string {
  if (policy.kind === 'trust') return `${policy.roots.length} roots of ${policy.domain}`;
  if (policy.kind !== 'callers') return `${serviceTarget(name)} (${policy.kind})`;
  return `${serviceTarget(name)} (${isEmptyPolicy(policy) ? 'no rule' : [policy.mode, ...policy.callers].join(' ')})`;
}

/** A retry finds its own change. */
function isSame(a: Policy | undefined, b: Policy | undefined): boolean {
  const bytesOf = (policy: Policy): Uint8Array => encodePolicyCommand({ kind: 'set', ...trustName, policy });
  return a === undefined || b === undefined ? a === b : Buffer.compare(bytesOf(a), bytesOf(b)) === 0;
}

function expectedRevision(present: PolicyRecord | undefined, ifRevision: number | undefined): number {
  const revision = present?.revision ?? 0;
  if (ifRevision !== undefined && ifRevision !== revision) throw changedMeanwhile();
  return revision;
}

function changedMeanwhile(): RollcallError {
  return new RollcallError('CHANGED_MEANWHILE', 'somebody has changed it meanwhile; read it, and decide again', {
    field: 'if_revision',
  });
}

function rejectRisk(risk: string | undefined): void {
  if (risk !== undefined) throw new RollcallError('CALLS_AT_RISK', risk, { field: 'force' });
}
