// Code shared by the Consul source and target.
import * as z from 'zod';
import { SyncError } from '../../connector.ts';
import { taggedAddresses } from './consul-details.ts';
import { maybeList, maybeText, pairs } from '../fields.ts';
import { type Call, type Remote, remoteHttpLimits } from '../remote-http.ts';

/** The name prefix of nodes that hold copies. */
export const copyNodePrefix = 'rollcall-sync-';

export const consulService = z.object({
  ID: z.string(),
  Service: z.string(),
  Kind: maybeText,
  Address: maybeText,
  Port: z.number().default(0),
  Tags: maybeList(z.string()),
  Meta: pairs,
  TaggedAddresses: taggedAddresses.nullish(),
  Weights: z.object({ Passing: z.number(), Warning: z.number().default(1) }).nullish(),
});

export const consulNode = z.object({
  ID: maybeText,
  Node: z.string(),
  Address: maybeText,
  Meta: pairs,
  TaggedAddresses: pairs,
});

export const consulCheck = z.object({
  Node: z.string(),
  CheckID: z.string(),
  Name: maybeText,
  ServiceID: maybeText,
  ServiceName: maybeText,
  Status: z.string(),
  Type: maybeText,
});

export interface ConsulResponse<Value> {
  readonly value: Value;
  readonly index: number;
}

/** ACLs have filtered a response. */
export class HiddenError extends SyncError {
  constructor(path: string) {
    super(
      `Consul hides a part of ${path}; give the sync a token in \`tokenFile\` that may read all nodes and these services`,
    );
  }
}

/** Makes a call wait for a change after this index. */
export function blocking(call: Call, index: number, waitMs: number = remoteHttpLimits.watchMs): Call {
  return { ...call, query: { ...call.query, index: Math.max(1, index), wait: `${waitMs}ms` }, waitMs };
}

export function scopeQuery({ consulNamespace, partition, scope }: Remote['config']): NonNullable<Call['query']> {
  return { dc: scope, ns: consulNamespace, partition };
}

/**
 * Reads from the datacenter that the scope names.
 *
 * @param mayBeShort Accept a response filtered by ACLs.
 */
export async function queryConsul<Shape extends z.ZodType>(
  { cluster, config, http }: Remote,
  call: Call,
  shape: Shape,
  mayBeShort = false,
): Promise<ConsulResponse<z.output<Shape>>> {
  const { headers, value } = await http.json({ ...call, query: { ...scopeQuery(config), ...call.query } }, shape);
  if (headers['x-rollcall-cluster'] === cluster) {
    throw new SyncError(`${config.url} is this cluster of Rollcall itself; write the address of Consul as \`url\``);
  }
  if (!mayBeShort && headers['x-consul-results-filtered-by-acls'] === 'true') throw new HiddenError(call.path);
  return { value, index: Number(headers['x-consul-index'] ?? 0) };
}

/**
 * Consul does not flag ACL filtering for anonymous callers. Detects it by reading the ever-present `consul` service.
 */
export async function checkAnonymous(remote: Remote, signal: AbortSignal): Promise<void> {
  if (remote.config.tokenFile !== '') return;
  const path = '/v1/health/service/consul';
  const { value } = await queryConsul(remote, { path, query: { ns: '', partition: '' }, signal }, z.array(z.unknown()));
  if (value.length === 0) throw new HiddenError(path);
}
