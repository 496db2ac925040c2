import type { ClusterView } from '../api/cluster-view.ts';
import { checkService } from '../api/field-checks.ts';
import type { ServiceCounts } from '../api/service-counts.ts';
import type { ServiceQuestion, ServiceView } from '../api/service-view.ts';
import type { Caller } from '../api/types.ts';
import type { Access } from '../auth/access.ts';
import { type Clock, nextTurn } from '../base/clock.ts';
import { untilCalled } from '../base/until-called.ts';
import { matchAll } from '../filter/compile-filter.ts';
import { rollcall } from '../gen/rollcall.js';
import type { Replica } from '../replica/types.ts';
import type { InstanceName } from '../state-machine/types.ts';
import { servicesIn, walkViews } from '../state-machine/walk-state.ts';
import { type Answer, type Asked, MadeText } from './asked.ts';
import type { Subject } from './blocking.ts';
import { filterFor } from './filter.ts';
import type { Members } from './members.ts';
import { BadRequest, type Parameters } from './parameters.ts';
import type { RegisteredInstances } from './registered.ts';
import { remoteEntries } from './remote-reads.ts';
import { SharedAnswers } from './shared-answers.ts';
import { ServiceTags } from './service-tags.ts';
import { type Check, catalogOf, entryOf, type Node, sample, type ServiceEntry, type Site } from './shapes.ts';
import type { Waiting } from './waiting.ts';
import { type Instance, nodeService, writtenIn } from './written.ts';

export interface ServiceReadsOptions {
  readonly access: Access;
  readonly clock: Clock;
  readonly clusters: ClusterView;
  readonly counts: Pick<ServiceCounts, 'follow'>;
  readonly datacenter: string;
  readonly members: Members;
  readonly registered: RegisteredInstances;
  readonly replica: Replica;
  readonly view: ServiceView;
}

/** Instances that are read in one turn of the event loop: about a millisecond. */
const readPerTurnMax = 100;
const checkStatuses: ReadonlySet<string> = new Set(['any', 'passing', 'warning', 'critical']);

/** Services, their instances and their checks, as `catalog/` and `health/` show them. */
export class ServiceReads {
  readonly #options: ServiceReadsOptions;
  readonly #waiting: Waiting;
  readonly #site: Site;
  readonly #tags: ServiceTags;
  readonly #shared: SharedAnswers;

  constructor(options: ServiceReadsOptions, waiting: Waiting) {
    this.#options = options;
    this.#waiting = waiting;
    const { clock, datacenter, replica } = options;
    this.#site = { datacenter, at: (revision) => waiting.at(revision) };
    this.#shared = new SharedAnswers(clock);
    this.#tags = new ServiceTags(() => replica.state, clock);
    replica.onReplaced(() => this.#tags.clear());
  }

  /** This one first. */
  datacenters(): string[] {
    const { clusters } = this.#options;
    return [clusters.name, ...clusters.reports().map(({ name }) => name)];
  }

  /** The names of all services, each with the tags of its instances. */
  async services(asked: Asked): Promise<Answer> {
    const { access } = this.#options;
    const { caller, namespace, parameters } = asked;
    const index = await this.#waiting.until(asked, this.allServices(asked));
    const isFiltered = parameters.has('node-meta') || parameters.text('filter') !== '';
    const all = [...(await this.#tags.of(namespace))].filter(
      ([service]) => service !== nodeService && access.sees(caller, `${namespace}/${service}`),
    );
    if (isFiltered)
      return {
        index,
        body: await this.#servicesWith(
          asked,
          all.map(([service]) => service),
        ),
      };
    return { index, body: { consul: [], ...Object.fromEntries(all.map(([, { name, tags }]) => [name, tags])) } };
  }

  /** Those with an instance that the caller asks for, each with the tags of these. */
  async #servicesWith(asked: Asked, services: readonly string[]): Promise<Readonly<Record<string, readonly string[]>>> {
    const found = new Map<string, Set<string>>();
    const isOnNode = nodeTest(asked.parameters);
    const filter = filterFor(asked.parameters, catalogOf(sample));
    const add = (entry: ServiceEntry): void => {
      if (!isOnNode(entry.Node) || !filter(catalogOf(entry))) return;
      const { Service: name, Tags: tags } = entry.Service;
      found.set(name, new Set([...(found.get(name) ?? []), ...tags]));
    };
    this.#options.members.entries(asked).forEach(add);
    for (const service of services) {
      const entries = await this.#entries(allOf(asked.namespace, service), false, asked.signal);
      entries.forEach(add);
      await nextTurn(this.#options.clock);
    }
    return Object.fromEntries([...found].map(([name, tags]) => [name, [...tags].sort()]));
  }

  /** The checks of all services, with one status or `any`. */
  async checks(asked: Asked, status: string): Promise<Answer> {
    if (!checkStatuses.has(status)) throw new BadRequest(`Invalid state ${JSON.stringify(status)}`);
    const index = await this.#waiting.until(asked, this.allServices(asked));
    const filter = filterFor(asked.parameters, sample.Checks[0]);
    return {
      index,
      body: this.#allChecks(asked, (check) => (status === 'any' || check.Status === status) && filter(check)),
    };
  }

  /** @param shownAs Of one instance; lists are joined. */
  async instances(asked: Asked, service: string, shownAs: (entry: ServiceEntry) => object): Promise<Answer> {
    const { members, view } = this.#options;
    const { caller, namespace, parameters } = asked;
    const passing = parameters.flag('passing');
    const tags = parameters.all('tag').map((tag) => tag.toLowerCase());
    const isOnNode = nodeTest(parameters);
    const filter = filterFor(parameters, [shownAs(sample)].flat()[0]);
    const question = allOf(namespace, service.toLowerCase());
    const isWanted = (entry: ServiceEntry): boolean => {
      // An instance whose owner warns of it can be called, and does not pass.
      if (passing && !entry.Checks.every(({ Status: status }) => status === 'passing')) return false;
      const own = tags.length === 0 ? [] : entry.Service.Tags.map((tag) => tag.toLowerCase());
      return tags.every((tag) => own.includes(tag)) && isOnNode(entry.Node);
    };
    if (asked.datacenter !== this.#options.datacenter) {
      checkService('service', question.service);
      const { entries, index } = await remoteEntries(this.#options, asked, question.service);
      return {
        index,
        body: entries
          .filter(isWanted)
          .flatMap((entry) => shownAs(entry))
          .filter(filter),
      };
    }
    const index = await this.#waiting.until(asked, {
      revision: () => view.of(question, caller).revision,
      changed: (since, signal) => view.next(question, since, caller, signal),
    });
    // Rollcall has no peering.
    if (parameters.text('peer') !== '') return { index, body: [] };
    const read = async (): Promise<readonly object[]> => {
      const own = question.service === 'consul' ? members.entries(asked) : [];
      const entries = [...own, ...(await this.#entries(question, passing, asked.signal))].filter(isWanted);
      return entries.flatMap((entry) => shownAs(entry)).filter(filter);
    };
    if (question.service === 'consul' || parameters.has('pretty')) return { index, body: await read() };
    const key = `${namespace} ${parameters.question}`;
    const text = this.#shared.of(key, view.read(question), async () => JSON.stringify(await read()));
    return { index, body: new MadeText(await text, true) };
  }

  /** Some instances as their owners see them: a check that fails does so, even if it fails on all. */
  own(names: readonly InstanceName[], caller: Caller): readonly ServiceEntry[] {
    const { access, replica } = this.#options;
    access.check('ListServices', caller);
    return names.flatMap(({ id, namespace, service }) => {
      const view = replica.state.view(namespace, service, id);
      if (view === undefined || !access.sees(caller, `${namespace}/${service}`)) return [];
      return [this.#entryOf(rollcall.v1.InstanceView.decode(view), false)];
    });
  }

  /** Any instance of the namespace. */
  allServices({ caller, namespace }: Asked): Subject {
    const { access, counts, replica } = this.#options;
    return {
      revision: (since) => {
        access.check('ListServices', caller);
        const { state } = replica;
        const { revision } = state.position;
        if (since === undefined || since < state.historyFloor) return revision;
        return isNone(state.changes(namespace, '', since, revision)) ? since : revision;
      },
      changed: (_, signal) => untilCalled((listener) => counts.follow(() => listener(undefined)), signal),
    };
  }

  /** They may be many: made as fast as the client reads them. */
  async *#allChecks(asked: Asked, isWanted: (check: Check) => boolean): AsyncGenerator<string, void, undefined> {
    const { access, clock, replica } = this.#options;
    const { caller, namespace } = asked;
    const onMembers = this.#options.members.entries(asked).flatMap(({ Checks: all }) => all);
    /** Nodes whose own check was listed: each of their services brings it. */
    const nodes = new Set(onMembers.map(({ Node: node }) => node));
    const own = JSON.stringify(onMembers.filter(isWanted)).slice(0, -1);
    yield own;
    let separator = own === '[' ? '' : ',';
    for (const { service } of servicesIn(() => replica.state, namespace, readPerTurnMax)) {
      if (!access.sees(caller, `${namespace}/${service}`)) continue;
      const entries = await this.#entries(allOf(namespace, service), false, asked.signal);
      const checks = entries.flatMap(({ Checks: all, Node: { Node: node } }) => {
        const isKnown = nodes.has(node);
        nodes.add(node);
        return all.filter((check) => !(isKnown && check.CheckID === 'serfHealth') && isWanted(check));
      });
      if (checks.length > 0) yield `${separator}${JSON.stringify(checks).slice(1, -1)}`;
      if (checks.length > 0) separator = ',';
      await nextTurn(clock);
    }
    yield ']';
  }

  async #entries(question: ServiceQuestion, passing: boolean, signal: AbortSignal): Promise<readonly ServiceEntry[]> {
    const { clock, registered, replica, view } = this.#options;
    await registered.whole(signal);
    const offered = new Set(view.read(question).set.instances.map(({ id }) => id));
    const found: ServiceEntry[] = [];
    for (const views of walkViews(() => replica.state, question, readPerTurnMax)) {
      for (const each of views) {
        const instance = rollcall.v1.InstanceView.decode(each);
        const isOffered = offered.has(instance.spec?.id ?? '');
        if (isOffered || !passing) found.push(this.#entryOf(instance, isOffered));
      }
      if (views.length === readPerTurnMax) await nextTurn(clock);
    }
    return found;
  }

  /** The record of a node counts for all that is on it. */
  #entryOf(instance: Instance, isOffered: boolean): ServiceEntry {
    const written = writtenIn(instance);
    const namespace = instance.spec?.namespace || 'default';
    const node = written && this.#options.registered.recordOf(namespace, written.node.name);
    const seen = node === undefined ? written : written && { ...written, node };
    return entryOf(instance, isOffered, this.#site, seen);
  }
}

/** What `?node-meta=KEY:VALUE` asks for, which may be there several times. */
export function nodeTest(parameters: Parameters): (node: Pick<Node, 'Meta'>) => boolean {
  const wanted = parameters.all('node-meta').map((pair) => pair.split(':'));
  return ({ Meta: meta }) => wanted.every(([key = '', ...value]) => meta[key] === value.join(':'));
}

/** Every change of an instance counts: clients read tags and metadata too. */
function allOf(namespace: string, service: string): ServiceQuestion {
  return { namespace, service, endpoint: '', protocol: '', maybePortless: true, matcher: matchAll, everything: true };
}

function isNone(changes: Iterable<unknown>): boolean {
  for (const _ of changes) return false;
  return true;
}
