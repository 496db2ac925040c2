// Compares the files with the cluster. Nothing here writes.
import { FileError } from '../../base/text/file-text.ts';
import type { RollcallClient } from '../../client/client.ts';
import type { SourceRecords } from '../../client/admin/source-orders.ts';
import { ClientError } from '../../client/client-error.ts';
import type { MemberReport, Role, Roles } from '../../client/types.ts';
import { appliedLimits, type AppliedRecord, type ObjectName, objectText } from '../../domain/applied.ts';
import { type Feature, featureLevels, levelAllows } from '../../domain/feature-levels.ts';
import { apiLimits } from '../../domain/limits/api-limits.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { applyLimits } from './apply-limits.ts';
import { groupBy, inBatches, mapConcurrently } from './batches.ts';
import type { Comparison } from './comparison.ts';
import { type Declarations, othersOf } from './declarations.ts';
import { compareInstances, instanceName } from './instances.ts';
import { ifSupported } from './older-members.ts';
import type { Permissions } from './permissions.ts';
import { comparePolicies, isPolicy, noPolicies, readPolicies, type StoredPolicies } from './policies.ts';
import { withRisks } from './risks.ts';
import { compareRoles, lockOutOf, noRoles } from './roles.ts';
import { withRoutes } from './routes.ts';
import { compareSettings } from './settings.ts';
import { isChange, type Step, stepOf } from './steps.ts';
import { withTlsPolicies } from './tls-policies.ts';

export interface Job {
  readonly client: RollcallClient;
  readonly permissions: Permissions;
  readonly declarations: Declarations;
  /** `namespace/name`; undefined: nothing is recorded. */
  readonly source: string | undefined;
  readonly prune: boolean;
  /** The plan is only shown, and perhaps to a caller that may only read. */
  readonly isDiff: boolean;
  readonly force: boolean;
  readonly reason: string;
}

export interface Plan {
  readonly steps: readonly Step[];
  /** Objects that only --prune would examine. */
  readonly unpruned: number;
  /** The permissions without which --prune cannot see all objects of the source. */
  readonly unreadable: readonly string[];
  /** Whether some of those objects come from these files, and not from a team that has chosen the same name. */
  readonly isIncomplete: boolean;
  /** Why the run that a difference previews may fail. */
  readonly warnings: readonly string[];
}

const neededFeatures: Readonly<Record<string, Feature>> = {
  setting: 'configuration',
  role: 'access-rules',
  route: 'policies',
  fallback: 'policies',
  secure: 'policies',
  'fail-open': 'fail-open',
  'warm-up': 'balancing-policies',
  zones: 'balancing-policies',
  callers: 'identities',
};

type Declared = ObjectName<string> & { readonly role?: Role };

function identifies({ role }: Declared): boolean {
  return role?.rules.some(({ verbs }) => verbs.includes('identify')) === true;
}

/** @throws CliError or FileError if the cluster would reject the changes, or if they would lock the caller out. */
export async function planOf(job: Job): Promise<Plan> {
  const { client, declarations, force, permissions, reason, source } = job;
  const others = othersOf(declarations);
  const declared = [...declarations.instances.map(({ instance }) => instanceName(instance)), ...others];
  // A list leaves out what the caller may not read, which would look absent.
  await permissions.check(job.isDiff ? 'preview' : 'read', declared);
  const { records: own, unreadable } = await recordsOf(job);
  const names = new Set(declared.map(objectText));
  const undeclared = own.filter((record) => !names.has(objectText(record)));
  const dropped = job.prune ? undeclared.map(({ kind, name, namespace }) => ({ kind, namespace, name })) : [];
  const objects = [...declared, ...dropped];
  const examined = new Set(objects.filter(isPolicy).map(objectText));
  const member = examined.size > 0 || declarations.roles.some(identifies) ? await client.status() : undefined;
  if (member !== undefined) await checkLevels(client, declared, member);
  const policies =
    examined.size === 0 ? noPolicies : await readPolicies(client, (rule) => examined.has(objectText(rule)));
  const roles = objects.some(({ namespace }) => namespace === '') ? await client.access.roles() : noRoles;
  const comparing = { client, dropped, force, reason };
  const isConditional = levelAllows(member?.featureLevel ?? 0, 'route-guard');
  const compared = [
    ...compareRoles(declarations, comparing, roles, permissions.names),
    ...(await compareSettings(declarations.settings, comparing)),
    ...(await compareInstances(
      declarations.instances,
      comparing,
      permissions,
      source === undefined && others.length === 0,
    )),
    ...(await comparePolicies(declarations.policies, comparing, policies, isConditional)),
  ];
  const isReview = job.isDiff && (await onlyReads(permissions, objects));
  const ownership = {
    source,
    own: new Map(own.map((record) => [objectText(record), record])),
    others: await recordsOfOthers(job, compared),
    namespaces: new Set(declared.map(({ namespace }) => namespace)),
    identity: isReview ? undefined : (permissions.names[0] ?? ''),
    forbidden: await forbiddenOf(permissions, job.prune && !isReview ? undeclared : []),
    force,
  };
  const routed = await withRoutes(
    client,
    compared.map((each) => stepOf(each, ownership)),
    policies,
    member?.restoredRevision,
  );
  const planned = await withTlsPolicies(job, routed, policies);
  await checkAccess(job, planned.filter(isChange), roles);
  checkCounts(planned, policies, roles);
  const hidden = job.prune ? unreadable : [];
  const writers = own.filter((record) => names.has(objectText(record))).map(({ identity }) => identity);
  const team = new Set([permissions.names[0], ...writers]);
  const left = {
    unpruned: undeclared.length - dropped.length,
    unreadable: [...new Set(hidden.map(({ permission }) => permission))].sort(),
    isIncomplete: hidden.some(({ identity }) => declared.length === 0 || team.has(identity)),
  };
  if (!job.isDiff) return { steps: planned, ...left, warnings: [] };
  const writes = planned.filter((step) => isWrite(step, job));
  const authors = new Set(own.filter(({ kind }) => kind === 'role').map(({ identity }) => identity));
  const warnings = isReview
    ? [...authors].map((author) => lockOutOf(roles, planned.filter(isChange), [author], author))
    : [await permissions.lackOf('change', writes)];
  return { steps: await withRisks(job, planned, policies), ...left, warnings: warnings.flatMap((each) => each ?? []) };
}

/** Whether the step changes the cluster, or the records of the source. */
export function isWrite(step: Step, { source }: Job): boolean {
  return isChange(step) || (source !== undefined && step.digest !== undefined);
}

/** Judges by one object of each kind and namespace, since each name takes a request. */
async function onlyReads(permissions: Permissions, objects: readonly ObjectName<string>[]): Promise<boolean> {
  const groups = groupBy(objects, ({ kind, namespace }) => `${kind} ${namespace}`);
  return !(await mapConcurrently(groups, ([first]) => permissions.mayChange(first))).includes(true);
}

async function checkAccess({ client, permissions }: Job, changes: readonly Step[], roles: Roles): Promise<void> {
  const enforcement = changes.find(({ kind }) => kind === 'enforcement');
  if (enforcement === undefined && !changes.some(({ kind }) => kind === 'role')) return;
  const { alwaysEnforces, configuredAdministrator } = await client.access.credentials.configuration();
  if (alwaysEnforces && enforcement?.place !== undefined) {
    throw new FileError([enforcement.place.problem('must be on, since the members have auth.enforce')]);
  }
  const lockOut = configuredAdministrator ? undefined : lockOutOf(roles, changes, permissions.names, 'you');
  const hint = 'keep that permission in a role, or let another administrator apply the files';
  if (lockOut !== undefined) throw new CliError(exitCodes.conflict, lockOut, hint, { field: 'roles' });
}

async function forbiddenOf(permissions: Permissions, dropped: readonly AppliedRecord[]): Promise<Set<string>> {
  const foreign = dropped.filter(({ identity }) => identity !== permissions.names[0]);
  const found = await mapConcurrently(foreign, async (each) => ((await permissions.mayChange(each)) ? [] : [each]));
  return new Set(found.flat().map(objectText));
}

async function recordsOf({ client, source }: Job): Promise<SourceRecords> {
  if (source === undefined) return { records: [], unreadable: [] };
  const records = await ifSupported(client.config.sources.appliedBy(source));
  if (records !== undefined) return records;
  const hint = 'upgrade all members, or leave out --source and --prune';
  throw new CliError(exitCodes.usage, 'the members are too old to record what a source has applied', hint, {
    field: 'source',
  });
}

/** Only for the objects that would be overwritten or removed. */
async function recordsOfOthers(
  { client, source }: Job,
  compared: readonly Comparison[],
): Promise<Map<string, AppliedRecord[]>> {
  const affected = compared.filter(({ isEqual, kind, present }) => !isEqual && present && kind !== 'enforcement');
  const batches = inBatches(affected as ObjectName[], { countMax: appliedLimits.objectsMax });
  const reading = mapConcurrently(batches, (batch) => client.config.sources.appliedTo(batch));
  const found = await reading.catch((error: unknown) => {
    // Without a source, they only add a note, and members may be too old for records.
    if (source !== undefined || !(error instanceof ClientError)) throw error;
  });
  const records = (found ?? []).flat().filter((record) => record.source !== source);
  return new Map(groupBy(records, objectText).map((group) => [objectText(group[0]), group]));
}

async function checkLevels(client: RollcallClient, objects: readonly Declared[], member: MemberReport): Promise<void> {
  const unsupported = levelError(objects, member.featureLevelMax, `member ${member.memberId}`);
  if (unsupported !== undefined) throw unsupported;
  const tooEarly = levelError(objects, member.featureLevel, 'another member');
  if (tooEarly === undefined) return;
  // A new cluster begins at the first level. This read waits for it to rise, and fails if an older member prevents it.
  await ifSupported(client.config.sources.appliedBy('default/any')).catch((error: unknown) => {
    throw error instanceof ClientError && error.field === 'source' ? tooEarly : error;
  });
}

function levelError(objects: readonly Declared[], level: number, who: string): CliError | undefined {
  for (const object of objects) {
    const feature = identifies(object) ? 'identities' : neededFeatures[object.kind];
    if (feature === undefined || levelAllows(level, feature)) continue;
    const message = `${objectText(object)} needs feature level ${featureLevels[feature]}, which ${who} lacks`;
    return new CliError(exitCodes.usage, message, 'upgrade all members, or remove it from the files');
  }
  return undefined;
}

function checkCounts(steps: readonly Step[], { policies }: StoredPolicies, { roles }: Roles): void {
  const count = (some: readonly Step[], wanted: Step['outcome']): number =>
    some.filter(({ outcome }) => outcome === wanted).length;
  const ofPolicies = steps.filter(isPolicy);
  const ofRoles = steps.filter(({ kind }) => kind === 'role');
  const { policiesMax } = apiLimits;
  // A small user has a reserve in a full cluster, which only the member can judge.
  const isSmall = ofPolicies.length <= policiesMax / 10;
  const limits = [
    ['policies', isSmall ? 0 : count(ofPolicies, 'created'), policies.size - count(ofPolicies, 'removed'), policiesMax],
    ['roles', count(ofRoles, 'created'), roles.length, applyLimits.rolesMax],
  ] as const;
  for (const [what, created, present, max] of limits) {
    if (created === 0 || present + created <= max) continue;
    const message = `the cluster would have ${present + created} ${what}, but at most ${max} are allowed`;
    throw new CliError(exitCodes.usage, message, 'remove some first', { reason: 'INVALID_FIELD', field: what });
  }
}
