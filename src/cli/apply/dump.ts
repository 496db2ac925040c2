// Reads the state of a cluster in the format of `rollcall apply`.
import { counted, listText } from '../../base/text/quantities.ts';
import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import type { ConfigEntry } from '../../client/config/config-types.ts';
import { schemaFaults } from '../../client/config/schema-check.ts';
import type { Instance } from '../../client/types.ts';
import { objectText } from '../../domain/applied.ts';
import { isLockFlags } from '../../domain/settings/key-flags.ts';
import { releasedKeyOf } from '../../domain/settings/special-keys.ts';
import { silenceNamespace } from '../../domain/problems/silences.ts';
import { syncNamespace } from '../../domain/sync-status.ts';
import { exactFlagsOf } from '../config/entry-flags.ts';
import { type ExportedEntry, exportText } from '../config/export-text.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { groupBy } from './batches.ts';
import {
  hasCheckHeaders,
  instanceFields,
  instanceName,
  ownerOf,
  readInstancesOf,
  withHiddenHeaders,
} from './instances.ts';
import { ifSupported } from './older-members.ts';
import { Permissions } from './permissions.ts';
import { noPolicies, readPolicies, type StoredPolicies } from './policies.ts';
import { policyFields } from './policy-fields.ts';
import { roleFields } from './role-fields.ts';
import { isOfChart } from './roles.ts';
import { yamlOf } from './yaml-output.ts';

type Fields = Record<string, unknown>;

/** One document. Its settings are apart, since `config export` knows how to write them. */
interface Part {
  readonly fields: Fields;
  readonly settings: readonly ExportedEntry[];
}

export interface Dump {
  readonly parts: readonly Part[];
  /** About what is left out. */
  readonly notes: readonly string[];
}

interface Dumping {
  readonly client: RollcallClient;
  readonly reveal: boolean;
  readonly notes: string[];
  /** The names of what is left out, by the reason. */
  readonly omit: (why: string, name: string) => void;
}

/** @param only The one namespace to read; undefined: all, and the roles. */
export async function readDump(client: RollcallClient, only: string | undefined, reveal: boolean): Promise<Dump> {
  const notes: string[] = [];
  const omitted: (readonly [why: string, name: string])[] = [];
  const dumping = { client, reveal, notes, omit: (why: string, name: string) => void omitted.push([why, name]) };
  const permissions = await Permissions.of(client);
  const stored = await ifAllowed(readPolicies(client));
  const withSettings = await ifAllowed(keyNamespaces(dumping, only));
  if (stored === undefined && withSettings === undefined) {
    const facts = { reason: 'PERMISSION_DENIED', code: 'PERMISSION_DENIED' } as const;
    throw new CliError(exitCodes.denied, `${permissions.names[0]} may read nothing`, 'see `rollcall whoami`', facts);
  }
  const withInstances = (stored && (await client.listNamespaces()).namespaces.map((each) => each.namespace)) ?? [];
  const withPolicies = Array.from(stored?.policies.values() ?? [], ({ namespace }) => namespace);
  const all = [...new Set([...withInstances, ...withPolicies, ...(withSettings ?? [])])].sort();
  const parts: Part[] = [];
  if (only === undefined && (await permissions.mayReadRoles())) parts.push(await readAccess(dumping));
  else if (only === undefined) notes.push('left out the roles, and all that you may not read');
  else if (!(await permissions.mayReadAll(only))) notes.push(`left out all in ${only} that you may not read`);
  for (const namespace of only === undefined ? all : [only]) {
    const instances = withInstances.includes(namespace) ? await readInstances(dumping, namespace, permissions) : [];
    const policies = policiesIn(dumping, stored ?? noPolicies, namespace);
    const settings = await readSettings(dumping, namespace);
    const fields = { ...(instances.length > 0 && { instances }), ...(policies.length > 0 && { policies }) };
    if (instances.length + policies.length + settings.length > 0)
      parts.push({ fields: { namespace, ...fields }, settings });
  }
  for (const group of groupBy(omitted, ([why]) => why)) {
    notes.push(`left out ${group[0][0]}: ${listText(group.map(([, name]) => name))}`);
  }
  return { parts: parts.filter(({ fields }) => Object.keys(fields).length > 0), notes };
}

export function dumpYaml({ parts }: Dump): string {
  const texts = parts.map(({ fields, settings }) => {
    if (settings.length === 0) return yamlOf(fields);
    const lines = exportText(settings, 'yaml', '').split('\n');
    return `${yamlOf(fields)}settings:\n${lines.map((line) => line && `  ${line}`).join('\n')}`;
  });
  // An empty file looks like the output of a program that has failed, so `apply` rejects it.
  return texts.join('---\n') || yamlOf({ schema: 'rollcall.dump.v1', documents: [] });
}

export function dumpDocuments({ parts }: Dump): Fields[] {
  return parts.map(({ fields, settings }) => ({
    ...fields,
    ...(settings.length > 0 && { settings: JSON.parse(exportText(settings, 'json', '')) as unknown }),
  }));
}

async function ifAllowed<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (error instanceof ClientError && error.reason === 'PERMISSION_DENIED') return undefined;
    throw error;
  }
}

async function keyNamespaces({ client, notes }: Dumping, only: string | undefined): Promise<string[]> {
  const listed = await ifSupported(client.config.sources.keyNamespaces());
  if (listed === undefined && only === undefined)
    notes.push('these members do not list namespaces that have only settings; name each with --namespace');
  return listed ?? ['default'];
}

async function readAccess({ client, omit }: Dumping): Promise<Part> {
  const { enforcement = 'off', roles: all = [] } = (await ifSupported(client.access.roles())) ?? {};
  for (const { name } of all.filter(isOfChart)) omit('the roles of the Helm chart', name);
  const roles = all.filter((role) => !isOfChart(role));
  const fields = {
    ...(roles.length > 0 && { roles: roles.map((role) => ({ name: role.name, ...roleFields(role) })) }),
    // The dump of a test cluster must not end the enforcement in another one.
    ...(enforcement !== 'off' && { enforcement }),
  };
  return { fields, settings: [] };
}

async function readInstances(
  { client, omit, reveal }: Dumping,
  namespace: string,
  permissions: Permissions,
): Promise<Fields[]> {
  const { services } = await client.listServices({ namespace });
  const instances = await readInstancesOf(
    client,
    services.map(({ service }) => ({ namespace, service })),
  );
  const unseen = await withHiddenHeaders(instances, permissions);
  const whyOmitted = (instance: Instance): string | undefined => {
    const owner = ownerOf(instance);
    if (owner !== undefined) return `instances of ${owner}`;
    if (unseen.has(instance)) return 'instances whose checks may have headers, which need the permission register';
    return hasCheckHeaders(instance) && !reveal ? 'instances whose checks have headers (see --reveal)' : undefined;
  };
  return instances.flatMap((instance) => {
    const why = whyOmitted(instance);
    if (why === undefined) return [{ service: instance.service, id: instance.id, ...instanceFields(instance, true) }];
    omit(why, `${namespace}/${instanceName(instance).name}`);
    return [];
  });
}

function policiesIn({ notes }: Dumping, { policies, trustDomain }: StoredPolicies, namespace: string): Fields[] {
  const own = [...policies.values()].filter((policy) => policy.namespace === namespace);
  for (const policy of own.filter(({ guard }) => guard?.state === 'watching'))
    notes.push(`${objectText(policy)} is the present step of a rollout`);
  const fallbacks = own.filter(({ kind }) => kind === 'fallback').length;
  if (fallbacks > 0) notes.push(`left out the remotes of ${counted(fallbacks, 'fallback')} in ${namespace}`);
  const byService = groupBy(own, ({ name }) => name).sort(([a], [b]) => (a.name < b.name ? -1 : 1));
  return byService.map((group) => {
    const service = group[0].name;
    const fields = group.map(({ value }) => policyFields(value, { namespace, service }, trustDomain));
    return Object.assign({ service }, ...fields) as Fields;
  });
}

async function readSettings({ client, omit, reveal }: Dumping, namespace: string): Promise<ExportedEntry[]> {
  if (namespace === syncNamespace || namespace === silenceNamespace) return [];
  const listing = client.config.list({ namespace, allowWithheld: true });
  const { entries = [] } = (await ifAllowed(ifSupported(listing))) ?? {};
  const whyOmitted = (entry: ConfigEntry): string | undefined => {
    if (entry.lock || isLockFlags(exactFlagsOf(entry))) return "locks of Consul's clients";
    if (releasedKeyOf(entry.key) !== undefined) return 'releases in progress';
    if (entry.withheld && reveal) return 'secrets that your role does not show';
    return entry.secret && !reveal ? 'secrets (see --reveal)' : undefined;
  };
  const shown = entries.filter((entry) => {
    const why = whyOmitted(entry);
    if (why !== undefined) omit(why, `${namespace}/${entry.key}`);
    return why === undefined;
  });
  // Members store values that `apply` would take for mistakes.
  const values = new Map(entries.map(({ key, value }) => [key, value]));
  const marked: ExportedEntry[] = [];
  for (const entry of shown) {
    const isOdd =
      (entry.secret && entry.value.length === 0) || (await schemaFaults([entry], async (key) => values.get(key)));
    marked.push(isOdd ? { ...entry, unchecked: true } : entry);
  }
  return marked;
}
