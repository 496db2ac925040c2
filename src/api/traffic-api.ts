import type { Access } from '../auth/access.ts';
import type { GuardedMethod } from '../auth/permissions.ts';
import { chooseInstances } from '../base/choose-instances.ts';
import type { Random } from '../base/random.ts';
import { matchAll } from '../filter/compile-filter.ts';
import type { ChecksReport, HealthReport, HealthReports } from '../health/types.ts';
import type { Replica } from '../replica/types.ts';
import { drainsOf, drainTableName } from '../state-machine/drain-table.ts';
import type { ServiceName } from '../state-machine/interfaces.ts';
import type { Admission } from './admission.ts';
import { serviceTarget } from './allowed-commands.ts';
import { apiBounds } from './bounds.ts';
import { changeDrain, countCovered } from './drains.ts';
import { answerForExplanations, explainInstances } from './explain.ts';
import { needFeature } from './caught-up.ts';
import { type Freshness, readHeader, untilFresh, writeHeader } from './fresh-state.ts';
import { answerForWatchers, listWatchers } from './list-watchers.ts';
import { changePolicy, readPolicies } from './policies.ts';
import type { ServiceView } from './service-view.ts';
import type {
  DrainAnswer,
  DrainRequest,
  ExplainAnswer,
  ExplainRequest,
  ListPoliciesAnswer,
  ListPoliciesRequest,
  ListWatchersAnswer,
  ListWatchersRequest,
  ResolveAnswer,
  ResolveRequest,
  SetPolicyAnswer,
  SetPolicyRequest,
  TrafficApi,
  UndrainAnswer,
  UndrainRequest,
  WatcherSource,
} from './traffic-types.ts';
import type { Caller } from './types.ts';

export interface TrafficApiOptions {
  readonly replica: Replica;
  readonly hub: WatcherSource;
  readonly view: ServiceView;
  readonly admission: Admission;
  readonly random: Random;
  /** What this member checks. */
  readonly checks: ChecksReport;
  readonly reports: HealthReports;
  /** Default: everybody may do everything. */
  readonly access?: Access | undefined;
}

/** Views of one answer to Explain. The rest of `pageBytesMax` is for what the members and operators say of them. */
const explainedBytesMax = apiBounds.pageBytesMax / 2;
const linearizable: Freshness = { consistency: 'linearizable', minRevision: 0 };

/** Says which instances can be called, and lets operators change that. */
export class ReplicatedTrafficApi implements TrafficApi {
  readonly #options: TrafficApiOptions;
  readonly #watchers: WatcherSource[];

  constructor(options: TrafficApiOptions) {
    const { checks, hub, replica } = options;
    this.#options = options;
    this.#watchers = [hub];
    answerForWatchers(replica, this.#watchers);
    answerForExplanations(replica, checks);
  }

  /** Drains wait for the clients of this front end too. */
  addWatchers(source: WatcherSource): void {
    this.#watchers.push(source);
  }

  resolve(request: ResolveRequest, caller: Caller): Promise<ResolveAnswer> {
    return this.#read('Resolve', request, request, caller, () => {
      const { random, replica, view } = this.#options;
      const { namespace, service, zone, countMax, consistency } = request;
      const { set, registered, callable } = view.read(request);
      const seed = request.caller || `${random.below('order-of-instances', 2 ** 32)}`;
      return {
        header: readHeader(replica, consistency),
        endpoints: set.instances.length === 0 ? [] : chooseInstances(set, { zone, seed, countMax }),
        degraded: set.degraded,
        known: replica.state.isKnown(namespace, service),
        registered,
        callable,
      };
    });
  }

  explain(request: ExplainRequest, caller: Caller): Promise<ExplainAnswer> {
    return this.#read('Explain', request, request, caller, async () => {
      const { replica, view } = this.#options;
      const { state } = replica;
      const { namespace, service, id, pageSize, afterId, consistency } = request;
      const one = id === '' ? undefined : state.view(namespace, service, id);
      const { views, more } =
        id === ''
          ? state.views(namespace, service, afterId, pageSize, explainedBytesMax)
          : { views: one === undefined ? [] : [one], more: false };
      const whole = view.read({ namespace, service, endpoint: '', protocol: '', matcher: matchAll });
      const answer = {
        header: readHeader(replica, consistency),
        known: state.isKnown(namespace, service),
        more,
        degraded: whole.set.degraded,
        drains: [...drainsOf(state.table(drainTableName), namespace, service)],
      };
      // Everything above is of one revision; only the reports of the members come later.
      return { ...answer, instances: await explainInstances(replica, request, views, whole.set.replaced) };
    });
  }

  drain(request: DrainRequest, caller: Caller): Promise<DrainAnswer> {
    const { admission, replica } = this.#options;
    return admission.run('write', caller, async () => {
      const { revision } = await changeDrain(this.#options, request, caller);
      await replica.waitForRevision(revision);
      const instances = countCovered(replica.state, request, request.selector);
      return { header: writeHeader(replica, revision), instances };
    });
  }

  undrain(request: UndrainRequest, caller: Caller): Promise<UndrainAnswer> {
    const { admission, replica } = this.#options;
    return admission.run('write', caller, async () => {
      const { existed, revision } = await changeDrain(this.#options, request, caller);
      return { header: writeHeader(replica, revision), existed };
    });
  }

  setPolicy(request: SetPolicyRequest, caller: Caller): Promise<SetPolicyAnswer> {
    const { admission, replica } = this.#options;
    return admission.run('write', caller, async () => {
      const { existed, revision } = await changePolicy(this.#options, request, caller);
      return { header: writeHeader(replica, revision), existed };
    });
  }

  listPolicies(request: ListPoliciesRequest, caller: Caller): Promise<ListPoliciesAnswer> {
    const { access, replica } = this.#options;
    const sees = (name: ServiceName): boolean => access?.sees(caller, serviceTarget(name)) ?? true;
    return this.#read('ListPolicies', request, request, caller, () => {
      return { header: readHeader(replica, request.consistency), policies: readPolicies(replica.state, request, sees) };
    });
  }

  listWatchers(request: ListWatchersRequest, caller: Caller): Promise<ListWatchersAnswer> {
    const { replica } = this.#options;
    return this.#read('ListWatchers', request, linearizable, caller, async () => {
      return { header: readHeader(replica, 'linearizable'), ...(await listWatchers(replica, request)) };
    });
  }

  reportHealth(report: HealthReport, caller: Caller): Promise<number> {
    const { access, admission, replica, reports } = this.#options;
    // A report keeps an instance callable, as a renewal keeps it registered.
    return admission.run('renewal', caller, async () => {
      await needFeature(replica, 'key', 'callable');
      access?.check('ReportHealth', caller, () => [serviceTarget(report.name)]);
      return (await reports.report(report)).ttlMs;
    });
  }

  #read<Answer>(
    method: GuardedMethod,
    service: ServiceName,
    freshness: Freshness,
    caller: Caller,
    read: () => Answer | Promise<Answer>,
  ): Promise<Answer> {
    const { access, admission, replica } = this.#options;
    return admission.run('read', caller, async () => {
      await untilFresh(replica, freshness);
      access?.check(method, caller, () => (service.service === '' ? [] : [serviceTarget(service)]));
      return read();
    });
  }
}
