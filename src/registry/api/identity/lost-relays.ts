// A relay works without the members, so one that is cut off keeps admitting the callers of its last rule.
import { peerMessage } from '../../../base/encoding/peer-message.ts';
import { stringIn } from '../../../core/state-machine/codecs/host-of.ts';
import type { Registry, ServiceName } from '../../../core/state-machine/interfaces.ts';
import { lastViewOf, missingOf, missingTableName } from '../../../core/state-machine/tables/missing-table.ts';
import { levelAllows } from '../../../domain/feature-levels.ts';
import { identityLimits } from '../../../domain/limits/identity-limits.ts';
import { relayAddressOf, relayKey } from '../../../domain/security/relays.ts';
import * as wire from '../../../gen/peer-queries.ts';
import { serviceTarget } from '../allowed-commands.ts';
import { candidateOf } from '../traffic/candidate.ts';
import { type PeerQuery, requestAll } from '../traffic/request-all.ts';
import type { IdentityParts, SyncRequest } from './identity-types.ts';

/** A change of the rule or the roots. */
interface Change {
  readonly revision: number;
  /** Unix ms. */
  readonly timeMs: number;
}

/** The last report of a relay. */
interface Report {
  readonly target: string;
  readonly instance: string;
  /** Infinite once it has stopped. */
  readonly confirmedRevision: number;
  /** Monotonic: when it has arrived, and when the relay counts as silent. */
  readonly atMs: number;
  readonly silentMs: number;
}

/** A relay that has been silent or expired for longer counts as stopped, unless fail-open keeps its instance. */
const doubtMs = 5 * 60_000;
const { instancesListedMax: listedMax, programsMax } = identityLimits;
const max = { keys: listedMax, reports: listedMax };
const messages: PeerQuery<wire.RelayReportsRequest, wire.RelayReportsResponse> = {
  query: peerMessage('request for relays', {
    write: wire.writeRelayReportsRequest,
    read: (reader) => wire.readRelayReportsRequest(reader, max),
  }),
  response: peerMessage('relays', {
    write: wire.writeRelayReportsResponse,
    read: (reader) => wire.readRelayReportsResponse(reader, max),
  }),
};
const wanted = { endpoint: '', protocol: '', maybePortless: true, withMetadata: true };

/** Finds the relays that may still run without a change. The latest report from a relay's address decides. */
export class LostRelays {
  readonly #parts: Pick<IdentityParts, 'clock' | 'replica'>;
  /** By `keyOf`, the oldest first. */
  readonly #reports = new Map<string, Report>();

  constructor(parts: Pick<IdentityParts, 'clock' | 'replica'>) {
    this.#parts = parts;
    parts.replica.onQuery('relay-reports', async (_from, bytes) =>
      messages.response.encode({ reports: this.#matching(messages.query.decode(bytes)) }),
    );
  }

  /** @param silentMs Monotonic: by then, its next report is overdue. */
  note(request: SyncRequest, confirmedRevision: number, silentMs: number): void {
    if (request.relay === '') return;
    const [target, key] = [serviceTarget(request), keyOf(request, request.relay)];
    this.#reports.delete(key);
    this.#reports.set(key, {
      target,
      instance: `${target}/${request.program}`,
      confirmedRevision: request.isStopping ? Infinity : confirmedRevision,
      atMs: this.#parts.clock.monotonicMs(),
      silentMs,
    });
    const [oldest = ''] = this.#reports.keys();
    if (this.#reports.size > programsMax) this.#reports.delete(oldest);
  }

  /** The first of these services, as `namespace/service/instance`. */
  async of(services: readonly ServiceName[], change: Change): Promise<string[]> {
    const { clock, replica } = this.#parts;
    const [only, ...further] = services;
    if (only === undefined) return [];
    // The state also knows the relays of a member that has failed or restarted; the reports also know unregistered ones.
    const suspects = new Map(
      services.flatMap((name) => [...expiredRelays(replica.state, name, change, clock.wallMs())]),
    );
    const query = { target: further.length === 0 ? serviceTarget(only) : '', revision: change.revision };
    for (const { instance, key } of await this.#gather({ keys: [], ...query })) suspects.set(key, instance);
    const keys = [...suspects.keys()].slice(0, listedMax);
    const reports = keys.length === 0 ? [] : await this.#gather({ keys, ...query });
    const latest = new Map(reports.toSorted((a, b) => b.ageMs - a.ageMs).map((each) => [each.key, each]));
    const lost = [...suspects].filter(([key]) => latest.get(key)?.isLost !== false);
    return [...new Set(lost.map(([, instance]) => instance))].sort().slice(0, listedMax);
  }

  async #gather(query: wire.RelayReportsRequest): Promise<wire.RelayReport[]> {
    const { replica } = this.#parts;
    if (!levelAllows(replica.state.featureLevel, 'relay-reports')) return [];
    const responses = await requestAll(replica, 'relay-reports', messages, query);
    return responses.flatMap(({ response }) => response?.reports ?? []);
  }

  #matching({ keys, revision, target }: wire.RelayReportsRequest): wire.RelayReport[] {
    const nowMs = this.#parts.clock.monotonicMs();
    const found: wire.RelayReport[] = [];
    for (const key of keys.length > 0 ? keys : this.#reports.keys()) {
      const report = this.#reports.get(key);
      if (report === undefined || (target !== '' && report.target !== target)) continue;
      const ageMs = Math.floor(nowMs - report.atMs);
      const isLost = nowMs >= report.silentMs && report.confirmedRevision < revision;
      if (keys.length > 0 || (isLost && ageMs < doubtMs)) found.push({ key, instance: report.instance, ageMs, isLost });
    }
    return found.slice(0, listedMax);
  }
}

function keyOf(name: ServiceName, address: string): string {
  return `${serviceTarget(name)} ${address}`;
}

/** Yields the key and name of each relay whose instance has just expired, or is kept by fail-open. */
function* expiredRelays(
  state: Registry,
  name: ServiceName,
  change: Change,
  nowMs: number,
): Generator<[string, string]> {
  const entryOf = (view: Uint8Array, expiredMs: number): [string, string][] => {
    // One that has expired much later had the change, even if no member remembers its report.
    const instance = expiredMs < change.timeMs + doubtMs ? candidateOf(view, wanted) : undefined;
    if (!instance?.metadata?.some((entry) => stringIn(entry, 1) === relayKey)) return [];
    return [[keyOf(name, relayAddressOf(instance)), `${serviceTarget(name)}/${instance.id}`]];
  };
  const table = state.table(missingTableName);
  for (const each of missingOf(table, name)) yield* entryOf(lastViewOf(table, each.name), each.expiryTimeMs);
  if (nowMs - change.timeMs >= 2 * doubtMs) return;
  const returned = new Set<string>();
  for (const event of state.latestChanges(name.namespace, name.service, state.position.revision + 1)) {
    const wallMs = event.by?.wallMs ?? 0;
    if (nowMs - wallMs >= doubtMs) return;
    if (event.kind === 'put') returned.add(event.name.id);
    else if (event.cause === 'lease-expired' && !returned.has(event.name.id)) yield* entryOf(event.before, wallMs);
  }
}
