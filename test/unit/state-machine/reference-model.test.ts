import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { supportedLevels } from '../../../src/domain/feature-levels.ts';
import { RegistryState } from '../../../src/core/state-machine/registry-state.ts';
import type { FrozenChanges } from '../../../src/core/state-machine/interfaces.ts';
import type { ApplyOutcome, ChangeEvent } from '../../../src/core/state-machine/types.ts';
import { Driver, reload } from '../../kit/support/state-machine/driver.ts';
import { reloadFromCache } from '../../kit/support/state-machine/cache-load.ts';
import { viewOf } from './reference-encodings.ts';
import { recordsOf, stateHashOf } from './reference-records.ts';
import { ReferenceRegistry } from './reference-registry.ts';
import { limits, entries, resolve } from './model-steps.ts';

function raiseLevel(driver: Driver, dumb: ReferenceRegistry): void {
  driver.raiseLevel(supportedLevels.max);
  dumb.featureLevel = supportedLevels.max;
}

function expectReads(state: RegistryState, dumb: ReferenceRegistry): void {
  expect(state.counts()).toEqual({
    services: new Set(dumb.instances.map(({ name }) => `${name.namespace}/${name.service}`)).size,
    instances: dumb.instances.length,
    leases: dumb.leases.length,
    sessions: dumb.sessions.length,
  });
  const infos = dumb.leases.map(({ leaseId, epoch, ttlMs, end }) => {
    return { leaseId, epoch, ttlMs, ended: end !== '', instances: dumb.membersOf(leaseId).length };
  });
  const live = infos.filter((info) => !info.ended);
  expect(state.liveLeases(0, 1_000)).toEqual(live);
  expect(state.liveLeases(live[0]?.leaseId ?? 0, 2)).toEqual(live.slice(1, 3));
  for (const { leaseId } of [...infos, { leaseId: dumb.nextLeaseId }]) expectSession(state, dumb, leaseId);
  expect([...state.endedLeases()]).toEqual(infos.filter((info) => info.ended));
  for (const namespace of ['default', 'other']) {
    const seen: unknown[] = [];
    for (const service of ['w', 'web', 'web-1', 'web_1']) {
      const instances = dumb.sorted().filter(({ name }) => name.namespace === namespace && name.service === service);
      const { views, more } = state.views(namespace, service, '', 100, 1_000_000);
      expect(views.map((view) => Buffer.from(view))).toEqual(instances.map(viewOf));
      expect(more).toBe(false);
      const remembered = dumb.log.some(
        ({ name, revision }) => name.namespace === namespace && name.service === service && revision > dumb.floor,
      );
      expect(state.isKnown(namespace, service)).toBe(instances.length > 0 || remembered);
      const changes = dumb.log.filter(({ name }) => name.namespace === namespace && name.service === service);
      const modifyRevision = changes.at(-1)?.revision ?? 0;
      if (instances.length > 0) seen.push({ namespace, service, instances: instances.length, modifyRevision });
    }
    expect(state.services(namespace, '', '', 10)).toEqual({ services: seen, more: false });
  }
}

function expectSession(state: RegistryState, dumb: ReferenceRegistry, sessionId: number): void {
  const session = dumb.session(sessionId);
  const lost = [...(session?.lost ?? [])].toSorted(([a], [b]) => (a < b ? -1 : 1));
  expect(state.session(sessionId)).toEqual(
    session === undefined
      ? undefined
      : {
          sessionId,
          attachment: session.attachment,
          lastSequence: session.result?.sequence ?? 0,
          ttlMs: dumb.lease(sessionId)?.ttlMs,
          instances: dumb.membersOf(sessionId).length,
          lost: lost.map(([, { name, incarnation }]) => {
            return { name, cause: incarnation === 0 ? 'deregistered' : 'superseded', incarnation };
          }),
          moreLost: session.moreLost,
        },
  );
}

/** The kinds of outcome, for checking the run's coverage. */
function* sortsOf({ results, sessions }: ApplyOutcome): Iterable<string> {
  for (const result of results) {
    if (result.kind === 'refused') {
      yield `${result.reason} ${result.field.replace(/\d/, 'n')}`;
      yield 'problem' in result ? 'refused with facts' : 'refused with a text';
    } else yield result.kind;
    if (result.kind === 'batch-registered') for (const { status } of result.items) yield `item ${status}`;
    if (result.kind !== 'session-written') continue;
    for (const { status, reason } of result.outcomes) yield `operation ${status} ${reason}`.trimEnd();
  }
  for (const change of sessions) {
    if (change.kind === 'attached') yield 'session attached';
    else yield `session ${change.kind} ${change.kind === 'lost' ? change.lost.cause : change.end}`;
  }
}

function expectChanges(state: RegistryState, dumb: ReferenceRegistry, from: number, to: number): void {
  const expected = (namespace: string, service: string): ChangeEvent[] =>
    dumb.log.filter(
      ({ name, revision }) =>
        name.namespace === namespace &&
        (service === '' || name.service === service) &&
        revision > from &&
        revision <= to,
    );
  for (const service of ['', 'web', 'web-1', 'web_1']) {
    expect([...state.changes('default', service, from, to)]).toEqual(expected('default', service));
  }
}

describe('RegistryState and its reference model', () => {
  it('agree on results, events, reads, persisted records and hash after every entry', async () => {
    const seen = new Set<string>();
    await fc.assert(
      fc.property(entries, fc.nat(100), fc.constantFrom(0, 0, 10, 40), (list, share, raisedAt) => {
        const driver = new Driver(limits);
        const { state } = driver;
        const dumb = new ReferenceRegistry(driver.limits);
        const store = new Map<string, Uint8Array>();
        let held: { frozen: FrozenChanges; expected: Map<string, Buffer> } | undefined;
        let stored: FrozenChanges['position'] = { index: 0, term: 0, revision: 0, replicatedTimeMs: 0 };
        const release = (): void => {
          if (held === undefined) return;
          for (const { key, value } of held.frozen.changes()) {
            if (value === undefined) store.delete(key);
            else store.set(key, Uint8Array.from(value));
          }
          expect(new Map([...store].map(([key, value]) => [key, Buffer.from(value)]))).toEqual(held.expected);
          stored = held.frozen.position;
          held = undefined;
          state.releaseFrozen();
        };
        let term = 1;
        list.forEach((entry, i) => {
          term += entry.newTerm ? 1 : 0;
          if (i === raisedAt) raiseLevel(driver, dumb);
          if (entry.empty) {
            expect(driver.applyData(new Uint8Array(0))).toEqual({ results: [], events: [], leases: [], sessions: [] });
            return;
          }
          const wallMs = 1_000 * i;
          dumb.beginEntry(term, wallMs, entry.elapsedMs);
          const commands = entry.commands.map((step) => {
            const resolved = resolve(step, dumb, term);
            dumb.command(resolved);
            return resolved;
          });
          const outcome = driver.applyAll(commands, { term, wallMs, elapsedMs: entry.elapsedMs });
          expect(outcome.results).toEqual(dumb.results);
          expect(outcome.events).toEqual(dumb.events);
          expect(outcome.leases).toEqual(dumb.leaseChanges);
          expect(outcome.sessions).toEqual(dumb.sessionChanges);
          for (const sort of sortsOf(outcome)) seen.add(sort);
          if (dumb.sessions.some(({ moreLost }) => moreLost)) seen.add('more lost');
          if (dumb.floor > 0 && dumb.revision - dumb.floor < limits.historyRevisionsMax) seen.add('history by bytes');
          if ((dumb.history[0]?.index ?? 0) > 0) seen.add('history with part of a revision');
          expect(state.position).toMatchObject({ revision: dumb.revision, replicatedTimeMs: dumb.replicatedTimeMs });
          expect(state.stateHash()).toBe(stateHashOf(dumb));
          expect(state.historyFloor).toBe(dumb.floor);
          if (entry.freeze && held === undefined) {
            held = { frozen: state.freeze(), expected: recordsOf(dumb) };
            expect(held.frozen.stateHash).toBe(stateHashOf(dumb));
            expect(held.frozen.position).toEqual(state.position);
          }
          if (entry.release) release();
        });
        expectReads(state, dumb);
        const from = state.historyFloor + (share % (dumb.revision - state.historyFloor + 1));
        expectChanges(state, dumb, from, dumb.revision);
        expectChanges(state, dumb, state.historyFloor, from);
        release();

        // Any flushed state plus the later entries must give the same state.
        const packed = reload(store, stored, driver.limits).state;
        const tail = driver.entries.filter((entry) => entry.index > stored.index);
        for (const loaded of [packed, reloadFromCache(packed, store, driver.limits)]) {
          for (const entry of tail) loaded.apply(entry);
          expect(loaded.stateHash()).toBe(state.stateHash());
          expectReads(loaded, dumb);
          expect(loaded.historyFloor).toBe(state.historyFloor);
          expectChanges(loaded, dumb, from, dumb.revision);
          expectChanges(loaded, dumb, state.historyFloor, from);
        }
      }),
      { numRuns: 150, seed: 20_261_121 },
    );
    // The run must have covered every kind of result.
    expect([...seen].toSorted()).toEqual([
      'ALREADY_REGISTERED if_absent',
      'ALREADY_REGISTERED items[n].if_absent',
      'CHANGED_MEANWHILE if_modify_revision',
      'INVALID_FIELD write.sequence',
      'OVERLOADED request_id',
      'REQUEST_ID_REUSED request_id',
      'REQUEST_ID_REUSED write.sequence',
      'SESSION_TAKEN open.session_id',
      'SUPERSEDED if_incarnation',
      'SUPERSEDED incarnation',
      'SUPERSEDED items[n].if_incarnation',
      'SUPERSEDED write.sequence',
      'UNKNOWN_INSTANCE if_incarnation',
      'UNKNOWN_INSTANCE instance.id',
      'UNKNOWN_INSTANCE items[n].if_incarnation',
      'UNKNOWN_LEASE epoch',
      'UNKNOWN_LEASE lease_id',
      'UNKNOWN_LEASE term',
      'UNKNOWN_SESSION open.session_id',
      'batch-registered',
      'deregistered',
      'history by bytes',
      'item kept',
      'item registered',
      'item replaced',
      'judged',
      'lease-ended',
      'lease-granted',
      'lease-ids-raised',
      'more lost',
      'operation absent',
      'operation deregistered',
      'operation refused SUPERSEDED',
      'operation refused UNKNOWN_INSTANCE',
      'operation registered',
      'operation replaced',
      'operation unchanged',
      'operation updated',
      'refused with a text',
      'refused with facts',
      'registered',
      'registered-chosen',
      'session attached',
      'session ended closed',
      'session ended expired',
      'session ended revoked',
      'session lost deregistered',
      'session lost superseded',
      'session-opened',
      'session-written',
      'updated',
    ]);
  });

  it('gives equal results and hashes to two members fed with the same entries', async () => {
    await fc.assert(
      fc.property(entries, (list) => {
        const driver = new Driver(limits);
        const dumb = new ReferenceRegistry(driver.limits);
        const second = new RegistryState(driver.limits);
        for (const [i, { commands, elapsedMs }] of list.entries()) {
          dumb.beginEntry(1, i, elapsedMs);
          const resolved = commands.map((step) => {
            const one = resolve(step, dumb, 1);
            dumb.command(one);
            return one;
          });
          const outcome = driver.applyAll(resolved, { wallMs: i, elapsedMs });
          expect(second.apply(must(driver.entries.at(-1), 'entry'))).toEqual(outcome);
          expect(second.stateHash()).toBe(driver.state.stateHash());
        }
      }),
      { numRuns: 50, seed: 7 },
    );
  });
});
