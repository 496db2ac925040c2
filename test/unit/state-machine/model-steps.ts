import * as fc from 'fast-check';
import type {
  BatchItem,
  Command,
  CommandBody,
  InstanceName,
  SessionOperation,
  InstanceCheckResult,
} from '../../../src/core/state-machine/types.ts';
import { command, nameOf, specBytes } from '../../kit/support/state-machine/driver.ts';
import { specRevisionOf } from './reference-checks.ts';
import type { ReferenceInstance } from './reference-encodings.ts';

/** Small, so that each limit is reached often. */
export const limits = {
  eventsPerRevisionMax: 3,
  revisionBytesMax: 150,
  lostPerSessionMax: 1,
  requestIdTtlMs: 50,
  requestIdsMax: 3,
  historyRevisionsMax: 10,
  historyBytesMax: 900,
};

/** A command whose numbers are resolved when it runs. 'current' is the state's value at that time. */
export interface Step {
  readonly kind: Exclude<CommandBody['kind'], 'set-status' | 'change-table' | 'mark-drained' | 'change-instances'>;
  readonly id: string;
  readonly service: string;
  readonly namespace: string;
  readonly spec: string;
  readonly lifetime: 'ttl' | 'lease' | 'persistent';
  readonly ifAbsent: boolean;
  readonly incarnation: 'current' | 'zero' | 'other';
  readonly epoch: 'current' | 'other';
  readonly term: 'current' | 'other';
  /** Selects an existing lease, or one that never existed. */
  readonly lease: number;
  readonly requestId: string;
  readonly actor: string;
  /** Items of a batch or session write. */
  readonly parts: readonly Part[];
  readonly attachment: 'current' | 'higher' | 'lower';
  readonly sequence: 'next' | 'last' | 'lower' | 'gap';
}

/** The state from which a step's numbers are resolved. */
export interface Present {
  readonly featureLevel: number;
  readonly nextLeaseId: number;
  readonly leases: readonly { readonly leaseId: number; readonly epoch: number }[];
  readonly sessions: readonly {
    readonly sessionId: number;
    readonly attachment: number;
    readonly result: { readonly sequence: number } | undefined;
  }[];
  find(name: InstanceName): Pick<ReferenceInstance, 'incarnation' | 'modifyRevision' | 'specRevision'> | undefined;
}

interface Part {
  readonly kind: SessionOperation['kind'];
  readonly id: string;
  readonly service: string;
  readonly spec: string;
  readonly incarnation: 'current' | 'zero' | 'other';
  readonly restore: boolean;
  readonly keepEqual: boolean;
  readonly ifAbsent: boolean;
}

const often = <T>(usual: T, ...others: T[]): fc.Arbitrary<T> =>
  fc.oneof({ arbitrary: fc.constant(usual), weight: 5 }, { arbitrary: fc.constantFrom(...others), weight: 1 });

const incarnations = fc.constantFrom('current' as const, 'current' as const, 'zero' as const, 'other' as const);
const ids = fc.constantFrom('a', 'a-1', 'b', 'B', '~');

const parts: fc.Arbitrary<Part[]> = fc.uniqueArray(
  fc.record({
    kind: fc.constantFrom<SessionOperation['kind'][]>('register', 'register', 'register', 'update', 'deregister'),
    id: ids,
    service: often('web', 'web-1'),
    spec: often('one', 'two'),
    incarnation: incarnations,
    restore: fc.boolean(),
    keepEqual: fc.boolean(),
    ifAbsent: often(false, true),
  }),
  { minLength: 1, maxLength: limits.eventsPerRevisionMax, selector: ({ id, service }) => `${service}/${id}` },
);

export const steps: fc.Arbitrary<Step> = fc.record({
  kind: fc.oneof(
    { arbitrary: fc.constant('register' as const), weight: 8 },
    { arbitrary: fc.constantFrom('update' as const, 'deregister' as const), weight: 4 },
    { arbitrary: fc.constantFrom('grant-lease' as const, 'reap-lease' as const), weight: 2 },
    { arbitrary: fc.constantFrom('revoke-lease' as const, 'expire-lease' as const), weight: 2 },
    { arbitrary: fc.constant('batch-register' as const), weight: 3 },
    { arbitrary: fc.constant('write-session' as const), weight: 12 },
    { arbitrary: fc.constantFrom('open-session' as const, 'attach-session' as const), weight: 4 },
    { arbitrary: fc.constant('close-session' as const), weight: 1 },
    { arbitrary: fc.constantFrom('update-at' as const, 'register-chosen' as const), weight: 3 },
    { arbitrary: fc.constant('raise-lease-ids' as const), weight: 1 },
    { arbitrary: fc.constant('judge-instances' as const), weight: 4 },
  ),
  id: ids,
  service: often('web', 'web-1', 'w'),
  namespace: often('default', 'other'),
  spec: often('one', 'two', ''),
  lifetime: fc.oneof(
    { arbitrary: fc.constant('lease' as const), weight: 3 },
    { arbitrary: fc.constantFrom('ttl' as const, 'persistent' as const), weight: 2 },
  ),
  ifAbsent: often(false, true),
  incarnation: incarnations,
  epoch: often<'current' | 'other'>('current', 'other'),
  term: often<'current' | 'other'>('current', 'other'),
  lease: fc.nat(4),
  requestId: often('', 'r1', 'r2', 'r3', 'r4', 'r5'),
  actor: often('anonymous', 'someone'),
  parts,
  attachment: often<Step['attachment']>('current', 'higher', 'lower'),
  sequence: often<Step['sequence']>('next', 'last', 'lower', 'gap'),
});

export const entries = fc.array(
  fc.record({
    commands: fc.array(steps, { maxLength: 4 }),
    elapsedMs: fc.constantFrom(0, 0, 10, 60),
    newTerm: often(false, true),
    empty: often(false, true),
    freeze: often(false, true),
    release: often(false, true),
  }),
  { minLength: 1, maxLength: 40, size: 'medium' },
);

/** Only from its feature level on may a name have "_". */
function serviceOf({ service }: Pick<Step, 'service'>, { featureLevel }: Present): string {
  return featureLevel < 8 ? service : service.replace('-', '_');
}

/** Resolves a step's numbers against the current state. */
export function resolve(step: Step, present: Present, term: number): Command {
  const name = nameOf(step.id, serviceOf(step, present), step.namespace);
  const incarnation = chosenIncarnation(step.incarnation, name, present);
  const lease = present.leases[step.lease];
  const leaseId = lease?.leaseId ?? present.nextLeaseId + 3;
  const spec = specBytes(step.spec);
  const lifetimes = {
    ttl: { kind: 'ttl', ttlMs: 1_000 + step.lease },
    lease: { kind: 'lease', leaseId },
    persistent: { kind: 'persistent' },
  } as const;
  const session = present.sessions[step.lease % 3] ?? present.sessions[0];
  const sessionId = session?.sessionId ?? present.nextLeaseId + 3;
  const shift = { current: step.kind === 'attach-session' ? 1 : 0, higher: 2, lower: -1 }[step.attachment];
  const attachment = Math.max(1, (session?.attachment ?? 1) + shift);
  const body = (): CommandBody => {
    switch (step.kind) {
      case 'register':
      case 'register-chosen': {
        const lifetime = lifetimes[step.lifetime];
        const ifIncarnation = step.lease % 2 === 0 ? 0 : incarnation;
        const rest = { name, spec, lifetime, ifAbsent: step.ifAbsent, ifIncarnation };
        if (step.kind === 'register') return { kind: 'register', ...rest };
        return { kind: 'register-chosen', ...rest, asked: specBytes(step.service) };
      }
      case 'update':
      case 'update-at': {
        const update = { name, spec, incarnation: Math.max(1, incarnation) };
        // Below its feature level, a rejected 'update-at' would have no message.
        if (step.kind === 'update' || present.featureLevel < 4) return { kind: 'update', ...update };
        const modifyRevision = (present.find(name)?.modifyRevision ?? 1) - (step.lease % 2);
        return { kind: 'update-at', ...update, modifyRevision };
      }
      case 'judge-instances':
        return present.featureLevel < 6 ? { kind: 'deregister', name, incarnation } : judgement(step, present, term);
      case 'raise-lease-ids':
        return { kind: 'raise-lease-ids', leaseId: present.nextLeaseId + step.lease };
      case 'deregister':
        return { kind: 'deregister', name, incarnation };
      case 'batch-register':
        return {
          kind: 'batch-register',
          lifetime: step.parts[0]?.keepEqual === true ? lifetimes.persistent : lifetimes[step.lifetime],
          items: step.parts.map((part) => batchItem(part, present)),
        };
      case 'open-session':
        return { kind: 'open-session', ttlMs: 3_000 };
      case 'attach-session':
      case 'close-session':
        return { kind: step.kind, sessionId, attachment };
      case 'write-session': {
        const last = session?.result?.sequence ?? 0;
        const sequence = Math.max(1, { next: last + 1, last, lower: last - 1, gap: last + 2 }[step.sequence]);
        const operations = step.parts.map((part) => operation(part, present));
        return { kind: 'write-session', sessionId, attachment, sequence, operations };
      }
      case 'grant-lease':
        return { kind: 'grant-lease', ttlMs: 2_000 };
      case 'revoke-lease':
      case 'reap-lease':
        return { kind: step.kind, leaseId };
      case 'expire-lease': {
        const epoch = (lease?.epoch ?? 1) + (step.epoch === 'current' ? 0 : 1);
        return { kind: 'expire-lease', leaseId, epoch, term: step.term === 'current' ? term : term - 1 };
      }
    }
  };
  return command(body(), { requestId: step.requestId, actor: step.actor, reason: `because ${step.spec}` });
}

function chosenIncarnation(choice: Step['incarnation'], name: InstanceName, present: Present): number {
  const current = present.find(name)?.incarnation ?? 1;
  return { current, zero: 0, other: Math.max(1, current - 1) }[choice];
}

function batchItem(part: Part, present: Present): BatchItem {
  const name = nameOf(part.id, serviceOf(part, present));
  const ifIncarnation = part.restore ? 0 : chosenIncarnation(part.incarnation, name, present);
  return { name, spec: specBytes(part.spec), ifAbsent: part.ifAbsent, ifIncarnation, keepEqual: part.keepEqual };
}

function judgement({ parts: judged, term: named }: Step, present: Present, term: number): CommandBody {
  const verdicts = judged.map((part) => verdict(part, present));
  return { kind: 'judge-instances', term: named === 'current' ? term : term - 1, verdicts };
}

function verdict(part: Part, present: Present): InstanceCheckResult {
  const { id, incarnation, ifAbsent, keepEqual } = part;
  const name = nameOf(id, serviceOf(part, present));
  const found = present.find(name);
  const specRevision = found === undefined || ifAbsent ? 1 : specRevisionOf(found);
  const seen = Math.max(1, chosenIncarnation(incarnation, name, present));
  return { name, incarnation: seen, specRevision, failure: keepEqual ? 0 : id.length };
}

function operation(part: Part, present: Present): SessionOperation {
  const name = nameOf(part.id, serviceOf(part, present));
  const incarnation = chosenIncarnation(part.incarnation, name, present);
  const spec = specBytes(part.spec);
  switch (part.kind) {
    case 'register':
      return { kind: 'register', name, spec, restore: part.restore, ownIncarnation: incarnation };
    case 'update':
      return { kind: 'update', name, spec, incarnation };
    case 'deregister':
      return { kind: 'deregister', name, incarnation, reason: `no ${part.spec}` };
  }
}
