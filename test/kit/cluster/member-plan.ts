import { parse, stringify } from 'yaml';
import { freePorts } from '../fixtures/free-ports.ts';

/** One member: its id, and its ports on 127.0.0.1. */
export interface MemberPlan {
  readonly id: string;
  readonly client: number;
  readonly peer: number;
  readonly http: number;
  /** Undefined disables the web listener. */
  readonly web?: number | undefined;
  /** Undefined disables the DNS listener. */
  readonly dns?: number | undefined;
  /** A configuration file that is there already; without it one is written into the cluster's directory. */
  readonly configuration?: string;
}

/** Plans members a, b, c, ... on ports that are free now. */
export function planMembers(count: number, hasWeb: boolean = false): Promise<MemberPlan[]> {
  return Promise.all(Array.from({ length: count }, (_, i) => planMember(String.fromCharCode(97 + i), hasWeb)));
}

export async function planMember(id: string, hasWeb: boolean = false): Promise<MemberPlan> {
  const [client = 0, peer = 0, http = 0, web] = await freePorts(hasWeb ? 4 : 3);
  return { id, client, peer, http, ...(hasWeb && { web }) };
}

/** The settings that say who a member is, and where it and the `initial` members listen. */
export function placeOf(own: MemberPlan, initial: readonly MemberPlan[], dataDirectory: string): string {
  const at = (port: number | undefined): string | undefined => (port === undefined ? undefined : `127.0.0.1:${port}`);
  return stringify({
    memberId: own.id,
    dataDirectory,
    initialMembers: initial.map(({ id, client, peer }) => ({ id, peer: at(peer), client: at(client) })),
    listen: { client: at(own.client), peer: at(own.peer), http: at(own.http), web: at(own.web), dns: at(own.dns) },
  });
}

/** Merges YAML texts key by key. Later ones win. */
export function mergeSettings(...texts: readonly string[]): string {
  return stringify(texts.map((text): unknown => parse(text) ?? {}).reduce(merged));
}

function merged(base: unknown, change: unknown): unknown {
  if (!isGroup(base) || !isGroup(change)) return change;
  const changed = Object.entries(change).map(([key, value]) => [key, merged(base[key], value)] as const);
  return { ...base, ...Object.fromEntries(changed) };
}

function isGroup(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
