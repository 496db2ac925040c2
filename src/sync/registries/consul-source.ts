import * as z from 'zod';
import { pause } from '../../client/connection/backoff.ts';
import { type SourceRecord, type SourceUpdate, emptyUpdate, type Source } from '../connector.ts';
import { mapConcurrently } from '../map-concurrently.ts';
import {
  queryConsul,
  checkAnonymous,
  type ConsulResponse,
  consulCheck,
  consulService,
  copyNodePrefix,
} from './consul-responses.ts';
import { described, maybeList } from './fields.ts';
import { type Remote, remoteHttpLimits } from './remote-http.ts';

const entry = z.object({
  Node: z.object({ Node: z.string(), Address: z.string() }),
  Service: consulService,
  Checks: maybeList(consulCheck),
});
type Entry = z.output<typeof entry>;

const serviceList = z.record(z.string(), maybeList(z.string()));
const failingChecks = z.array(consulCheck);
const servicesPath = '/v1/catalog/services';
const failingPath = '/v1/health/state/critical';
/** The minimum pause between rounds. */
const restMs = 250;

/** Two responses that change whenever an instance is added, removed or fails. */
interface Overview {
  readonly services: ConsulResponse<z.output<typeof serviceList>>;
  readonly failing: ConsulResponse<z.output<typeof failingChecks>>;
}

/**
 * Reads from Consul. Two blocking queries detect any change, and a round then reads all selected services. One blocking
 * query per service would be faster, but Consul allows only 200 connections per client.
 */
export class ConsulSource implements Source {
  readonly #remote: Remote;

  constructor(remote: Remote) {
    this.#remote = remote;
  }

  async *follow(signal: AbortSignal): AsyncGenerator<SourceUpdate> {
    const { clock } = this.#remote;
    let known = new Map<string, ConsulResponse<readonly SourceRecord[]>>();
    let lastIndex = 0;
    for (;;) {
      const beganMs = clock.monotonicMs();
      let overview: Overview = { services: await this.#services(0, signal), failing: await this.#failing(0, signal) };
      const isRestored = overview.services.index < lastIndex;
      lastIndex = overview.services.index;
      known = await this.#round(Object.keys(overview.services.value), isRestored ? new Map() : known, signal);
      // Check last, since permissions may change during the round.
      await checkAnonymous(this.#remote, signal);
      const tookMs = clock.monotonicMs() - beganMs;
      const services = new Map([...known].map(([name, { value }]) => [name, value]));
      yield { kind: isRestored ? 'list-after-restart' : 'list', services };
      await pause(clock, Math.max(restMs, tookMs / 2), signal);
      for (
        let next = await this.#next(overview, signal);
        isSame(next, overview);
        next = await this.#next(next, signal)
      ) {
        overview = next;
        yield emptyUpdate;
        await pause(clock, restMs, signal);
      }
    }
  }

  async #round(
    listed: readonly string[],
    before: ReadonlyMap<string, ConsulResponse<readonly SourceRecord[]>>,
    signal: AbortSignal,
  ): Promise<Map<string, ConsulResponse<readonly SourceRecord[]>>> {
    const { names } = this.#remote;
    // Consul's service names are case-insensitive. Its own service is skipped.
    const all = new Set((names.exact ?? listed).map((name) => name.toLowerCase()));
    const wanted = [...all].filter((name) => name !== 'consul' && names.wants(name));
    const answers = await mapConcurrently(wanted, async (name) => {
      const path = `/v1/health/service/${encodeURIComponent(name)}`;
      const { index, value } = await queryConsul(this.#remote, { path, signal }, z.array(entry));
      const known = before.get(name);
      const isKnown = known !== undefined && known.index === index && index > 0 && value.length > 0;
      return [name, isKnown ? known : { index, value: foundIn(value) }] as const;
    });
    return new Map(answers);
  }

  /** Waits until either blocking query returns. */
  async #next(known: Overview, signal: AbortSignal): Promise<Overview> {
    const end = new AbortController();
    const stop = (): void => end.abort();
    signal.throwIfAborted();
    signal.addEventListener('abort', stop);
    try {
      return await Promise.race([
        this.#services(Math.max(1, known.services.index), end.signal).then((services) => ({ ...known, services })),
        this.#failing(Math.max(1, known.failing.index), end.signal).then((failing) => ({ ...known, failing })),
      ]);
    } finally {
      signal.removeEventListener('abort', stop);
      stop();
    }
  }

  #services(index: number, signal: AbortSignal): Promise<Overview['services']> {
    const needsAll = this.#remote.names.exact === undefined;
    return queryConsul(this.#remote, { path: servicesPath, signal, ...waitFor(index) }, serviceList, !needsAll);
  }

  #failing(index: number, signal: AbortSignal): Promise<Overview['failing']> {
    return queryConsul(this.#remote, { path: failingPath, signal, ...waitFor(index) }, failingChecks, true);
  }
}

function waitFor(index: number): { query?: Record<string, string | number>; waitMs?: number } {
  const waitMs = remoteHttpLimits.watchMs;
  return index === 0 ? {} : { query: { index, wait: `${waitMs}ms` }, waitMs };
}

/** The index of the checks also rises if only their output changes. */
function isSame(next: Overview, before: Overview): boolean {
  const textOf = ({ failing }: Overview): string => JSON.stringify(failing.value);
  return next.services.index === before.services.index && textOf(next) === textOf(before);
}

function foundIn(entries: readonly Entry[]): readonly SourceRecord[] {
  // The node name identifies a copy even if its metadata was lost.
  const originals = entries.filter(({ Node: node }) => !node.Node.startsWith(copyNodePrefix));
  const counts = new Map<string, number>();
  for (const { Service: service } of originals) counts.set(service.ID, (counts.get(service.ID) ?? 0) + 1);
  return originals.map((each) => {
    const { ID: id, Service: name } = each.Service;
    // An id is unique only on its node, and by default it is the name of the service.
    return foundOf(id === name || counts.get(id) !== 1 ? `${id}.${each.Node.Node}` : id, each);
  });
}

function foundOf(id: string, { Checks: checks, Node: node, Service: service }: Entry): SourceRecord {
  if (service.Kind !== '' && service.Kind !== 'typical') return { id, reason: "it is a part of Consul's service mesh" };
  const { Address: address, Meta: metadata, Port: port, Tags: tags, Weights: weights } = service;
  const failing = checks.filter(({ Status: status }) => status === 'critical');
  const isInMaintenance = failing.some(({ CheckID: check }) => /^_(?:node|service)_maintenance/.test(check));
  const checked = ['http', 'grpc'].find((type) =>
    checks.some((check) => check.Type === type && check.ServiceID !== ''),
  );
  const bySpring = metadata['secure'] === undefined ? undefined : metadata['secure'] === 'true' ? 'https' : 'http';
  const protocol = metadata['protocol'] ?? bySpring ?? checked ?? 'tcp';
  return {
    ...described(metadata),
    id,
    place: `node ${node.Node}`,
    endpoints: [{ name: 'main', protocol, address: address || node.Address, port }],
    tags,
    weight: (weights?.Passing ?? 1) * 100,
    status: isInMaintenance ? 'draining' : failing.length > 0 ? 'down' : 'up',
  };
}
