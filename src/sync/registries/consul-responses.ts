// Code shared by the Consul source and target.
import * as z from 'zod';
import { SyncError } from '../connector.ts';
import { maybeList, maybeText, pairs } from './fields.ts';
import type { Call, Remote } from './remote-http.ts';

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
  Weights: z.object({ Passing: z.number() }).nullish(),
});

export const consulCheck = z.object({
  Node: z.string(),
  CheckID: z.string(),
  ServiceID: maybeText,
  Status: z.string(),
  Type: maybeText,
});

export interface ConsulResponse<Value> {
  readonly value: Value;
  readonly index: number;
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
  const { headers, value } = await http.json({ ...call, query: { ...call.query, dc: config.scope } }, shape);
  if (headers['x-rollcall-cluster'] === cluster) {
    throw new SyncError(`${config.url} is this cluster of Rollcall itself; write the address of Consul as \`url\``);
  }
  if (!mayBeShort && headers['x-consul-results-filtered-by-acls'] === 'true') throw shortened(call.path);
  return { value, index: Number(headers['x-consul-index'] ?? 0) };
}

/**
 * Consul does not flag ACL filtering for anonymous callers. Detects it by reading the ever-present `consul` service.
 */
export async function checkAnonymous(remote: Remote, signal: AbortSignal): Promise<void> {
  if (remote.config.tokenFile !== '') return;
  const path = '/v1/health/service/consul';
  const { value } = await queryConsul(remote, { path, signal }, z.array(z.unknown()));
  if (value.length === 0) throw shortened(path);
}

function shortened(path: string): SyncError {
  return new SyncError(
    `Consul hides a part of ${path}; give the sync a token in \`tokenFile\` that may read all nodes and these services`,
  );
}
