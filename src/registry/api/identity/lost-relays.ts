import { stringIn } from '../../../core/state-machine/codecs/host-of.ts';
import type { Registry, ServiceName } from '../../../core/state-machine/interfaces.ts';
import { lastViewOf, missingOf, missingTableName } from '../../../core/state-machine/tables/missing-table.ts';
import { relayKey } from '../../../domain/security/relays.ts';
import { candidateOf } from '../traffic/candidate.ts';

/** An instance that has expired within this time of a change may only have been cut off from the members. */
const doubtMs = 5 * 60_000;
const wanted = { endpoint: '', protocol: '', maybePortless: true, withMetadata: true };

/**
 * The ids of instances whose relay may still run without a change: those that have just expired, and those that
 * fail-open keeps.
 *
 * @param changedMs When the rule or the roots have changed, Unix ms.
 */
export function lostRelays(state: Registry, name: ServiceName, changedMs: number, nowMs: number): string[] {
  const { namespace, service } = name;
  const lost = new Set<string>();
  const note = (id: string, view: Uint8Array, expiredMs: number): void => {
    if (expiredMs >= changedMs + doubtMs || state.view(namespace, service, id) !== undefined) return;
    if (candidateOf(view, wanted)?.metadata?.some((entry) => stringIn(entry, 1) === relayKey)) lost.add(id);
  };
  const table = state.table(missingTableName);
  for (const each of missingOf(table, name)) note(each.name.id, lastViewOf(table, each.name), each.expiryTimeMs);
  if (nowMs - changedMs >= 2 * doubtMs) return [...lost];
  const returned = new Set<string>();
  for (const event of state.latestChanges(namespace, service, state.position.revision + 1)) {
    const { by: { wallMs = 0 } = {}, name: instance } = event;
    if (nowMs - wallMs >= doubtMs) break;
    if (event.kind === 'put') returned.add(instance.id);
    else if (event.cause === 'lease-expired' && !returned.has(instance.id)) note(instance.id, event.before, wallMs);
  }
  return [...lost].sort();
}
