import { existsSync } from 'node:fs';
import { delimiter, resolve } from 'node:path';
import { sleep } from '../../fixtures/waiting.ts';
import type { Arrivals, Outcome } from '../rig/arrivals.ts';
import type { Members } from '../rig/members.ts';
import type { Providers } from '../rig/providers.ts';
import type { Workspace } from '../rig/workspace.ts';
import type { DriverProcess } from './driver-process.ts';

/** What the callers call, and the namespace and zone that they run in. */
export interface Target {
  readonly service: string;
  readonly namespace: string;
  readonly zone?: string | undefined;
  readonly tag?: string | undefined;
  /** The member whose responses reach dnsmasq first. */
  readonly nearestMember?: string | undefined;
  /** For the libraries. Undefined: their default. */
  readonly passOverSlow?: boolean | undefined;
}

export interface CallerContext {
  readonly name: string;
  readonly target: Target;
  readonly members: Members;
  readonly providers: Providers;
  readonly arrivals: Arrivals;
  readonly workspace: Workspace;
}

export interface CallRequest {
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly timeoutMs: number;
}

export interface CallPlan extends Omit<CallRequest, 'headers'> {
  readonly parallel: number;
  readonly pauseMs: number;
  /** Starts calls at this interval, without waiting for earlier ones. */
  readonly everyMs?: number | undefined;
}

export interface Caller {
  /** An endless series of calls, none of which began before the series. */
  readonly calls: (plan: CallPlan) => AsyncIterable<Outcome>;
  readonly driver?: DriverProcess;
}

export interface CallerKind {
  readonly name: string;
  /** Other names that select it, such as `library`. */
  readonly groups: readonly string[];
  /** Names a prerequisite that this machine lacks. */
  readonly missing?: () => string | undefined;
  /** Must not wait for a member: callers also start during outages. */
  readonly start: (context: CallerContext) => Promise<Caller>;
}

/** Builds a caller from a function that makes one call, and rejects if it fails. */
export function callerOf({ arrivals }: CallerContext, call: (request: CallRequest) => Promise<void>): Caller {
  return {
    async *calls({ everyMs, method, parallel, pauseMs, timeoutMs }) {
      const one = (): Promise<Outcome> => arrivals.track((headers) => call({ method, headers, timeoutMs }));
      if (everyMs !== undefined) yield* paced(one, everyMs);
      for (;;) {
        yield* await Promise.all(Array.from({ length: parallel }, one));
        if (pauseMs > 0) await sleep(pauseMs);
      }
    },
  };
}

/** Yields in the order of the starts, so that the end of a sample does not favour fast calls. */
async function* paced(one: () => Promise<Outcome>, everyMs: number): AsyncGenerator<Outcome> {
  const open: Promise<Outcome>[] = [];
  const timer = setInterval(() => open.push(one()), everyMs);
  try {
    for (;;) yield await (open.shift() ?? sleep(everyMs).then(() => open.shift() ?? one()));
  } finally {
    clearInterval(timer);
    await Promise.all(open);
  }
}

export function isSelected({ groups, name }: CallerKind, selectors: readonly string[]): boolean {
  return ['all', name, ...groups].some((each) => selectors.includes(each));
}

/** Finds a command on the PATH, or a file by its absolute path. */
export function locate(program: string): string | undefined {
  return (process.env['PATH'] ?? '')
    .split(delimiter)
    .map((folder) => resolve(folder, program))
    .find(existsSync);
}

export function firstMissing(...programs: readonly string[]): string | undefined {
  return programs.find((program) => locate(program) === undefined);
}

/** The target's name in DNS and xDS. */
export function domainOf({ namespace, service, tag }: Target): string {
  return [tag, service, 'service', namespace !== 'default' && `${namespace}.ns`, 'consul'].filter(Boolean).join('.');
}

/** Adapts text from the manual or an example, and fails if that has changed beyond recognition. */
export function adapt(text: string, ...changes: readonly (readonly [RegExp, string])[]): string {
  for (const [pattern, replacement] of changes) {
    if (text.search(pattern) < 0) throw new Error(`${String(pattern)} is no longer in:\n${text}`);
    text = text.replace(pattern, replacement);
  }
  return text;
}
