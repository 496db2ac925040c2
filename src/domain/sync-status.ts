// The status that a sync publishes in the cluster. The members, the CLI and the web UI read it.
import { formatAge } from '../base/text/duration.ts';

/** This namespace holds a status key for each sync, and the lock of its active process. */
export const syncNamespace = 'rollcall-sync';

/** How long `rollcall dev --listen` serves after SIGTERM, so that a Docker sync can withdraw containers that share a port. */
export const containerStopDelayMs = 2_000;

/** A drain does not wait for a sync that has been stopped for longer: it may be retired. */
export const stoppedSyncMsMax = 3_600_000;

/** Into Rollcall, or out of it. */
export const directions = ['import', 'export'] as const;
export type Direction = (typeof directions)[number];

export const holdReasons = ['last', 'many', 'restart'] as const;
export type HoldReason = (typeof holdReasons)[number];

export interface LeftOut {
  readonly service: string;
  readonly id: string;
  readonly reason: string;
}

/** Copies whose originals are missing, and whose removal is delayed. */
export interface Waiting {
  readonly reason: HoldReason;
  readonly copies: number;
  /** Unix milliseconds. */
  readonly untilMs: number;
}

export interface DirectionStatus {
  readonly direction: Direction;
  readonly copies: number;
  readonly services: number;
  /** May be truncated. */
  readonly serviceNames: readonly string[];
  /** When source and target were last known to be in sync, Unix milliseconds; 0: never. */
  readonly currentMs: number;
  /** Why nothing is copied now; '': all is well. */
  readonly problem: string;
  /** What needs attention, although the sync goes on. */
  readonly warnings: readonly string[];
  /** Risks that only the operator can judge, and that are therefore no problem. */
  readonly notes: readonly string[];
  readonly waiting: readonly Waiting[];
  readonly leftOut: number;
  /** May be truncated. */
  readonly leftOutInstances: readonly LeftOut[];
}

export interface SyncStatus {
  readonly name: string;
  readonly kind: string;
  readonly url: string;
  /** The Rollcall namespace of the services. */
  readonly namespace: string;
  readonly directions: readonly DirectionStatus[];
}

/** The part of a status for drains. A sync that has crashed has no watch, but keeps its lock for some seconds. */
export interface Confirmed extends Selection {
  /** The other registry's callers know all changes of the selected services up to here. */
  readonly revision: number;
}

/** Names, or prefixes followed by `*`. */
interface Selection {
  readonly services: readonly string[];
  readonly except: readonly string[];
}

export function selects({ except, services }: Selection, service: string): boolean {
  const name = service.toLowerCase();
  const matches = (pattern: string): boolean =>
    pattern.endsWith('*') ? name.startsWith(pattern.slice(0, -1).toLowerCase()) : name === pattern.toLowerCase();
  return services.some(matches) && !except.some(matches);
}

type Fields = Readonly<Record<string, unknown>>;

const textOf = (value: unknown): string => (typeof value === 'string' ? value : '');
const countOf = (value: unknown): number => (Number.isSafeInteger(value) ? Math.max(0, Number(value)) : 0);
const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);
const fieldsOf = (value: unknown): Fields => (typeof value === 'object' && value !== null ? (value as Fields) : {});

/** Parses a status leniently, since other clients or newer versions may have written it. Undefined if invalid. */
export function statusIn(name: string, text: string): SyncStatus | undefined {
  const fields = parsed(text);
  const { kind, namespace, url } = fields;
  if (typeof kind !== 'string') return undefined;
  const found = listOf(fields['directions']).flatMap((each) => directionIn(fieldsOf(each)) ?? []);
  return { name, kind, url: textOf(url), namespace: textOf(namespace), directions: found };
}

/** For an older sync, which confirms nothing, the result has no services. */
export function confirmedIn(text: string): Confirmed {
  const { except, revision, services } = fieldsOf(parsed(text)['confirmed']);
  return { revision: countOf(revision), services: listOf(services).map(textOf), except: listOf(except).map(textOf) };
}

function parsed(text: string): Fields {
  try {
    return fieldsOf(JSON.parse(text));
  } catch {
    return {};
  }
}

function directionIn(fields: Fields): DirectionStatus | undefined {
  const direction = directions.find((each) => each === fields['direction']);
  const { copies, currentMs, leftOut, leftOutInstances, problem, serviceNames, services, waiting } = fields;
  return (
    direction && {
      direction,
      copies: countOf(copies),
      services: countOf(services),
      serviceNames: listOf(serviceNames).map(textOf),
      currentMs: countOf(currentMs),
      problem: textOf(problem),
      warnings: listOf(fields['warnings']).map(textOf),
      notes: listOf(fields['notes']).map(textOf),
      waiting: listOf(waiting)
        .map(fieldsOf)
        .flatMap((each) => {
          const reason = holdReasons.find((known) => known === each['reason']);
          return reason ? { reason, copies: countOf(each['copies']), untilMs: countOf(each['untilMs']) } : [];
        }),
      leftOut: countOf(leftOut),
      leftOutInstances: listOf(leftOutInstances)
        .map(fieldsOf)
        .map(({ id, reason, service }) => ({ service: textOf(service), id: textOf(id), reason: textOf(reason) })),
    }
  );
}

const holdTexts: Readonly<Record<HoldReason, string>> = {
  last: 'the source lists no other instance of their services',
  many: 'many instances have left the source together',
  restart: 'the source has failed or restarted',
};

export function waitingText({ copies, reason, untilMs }: Waiting, nowMs: number): string {
  const subject = copies === 1 ? '1 copy without an original stays' : `${copies} copies without originals stay`;
  return `${subject} for up to ${formatAge(Math.max(0, untilMs - nowMs))}: ${holdTexts[reason]}`;
}

/** `current`, or how old the copies are. */
export function ageText({ currentMs, problem }: DirectionStatus, isRunning: boolean, nowMs: number): string {
  if (currentMs === 0) return 'nothing copied yet';
  return isRunning && problem === '' ? 'current' : `${formatAge(Math.max(0, nowMs - currentMs))} old`;
}

export function directionText(name: string, direction: Direction): string {
  return direction === 'import' ? `from ${name}` : `to ${name}`;
}
