import { createHash } from 'node:crypto';
import type { Replica } from '../../../core/replica/types.ts';
import {
  appliedBy,
  appliedIdDigits,
  appliedTableName,
  appliedTo,
  countApplied,
  encodeAppliedCommand,
} from '../../../core/state-machine/tables/applied-table.ts';
import { configKeysIn, configNamespaces, configTableName } from '../../../core/state-machine/tables/config-table.ts';
import { lockNamespaces, locksIn, lockTableName } from '../../../core/state-machine/tables/lock-table.ts';
import { callerRuleOf, policyTableName } from '../../../core/state-machine/tables/policy-table.ts';
import {
  appliedLimits,
  type AppliedRecord,
  type ObjectKind,
  type ObjectName,
  objectText,
  serviceOfObject,
} from '../../../domain/applied.ts';
import { invalidField } from '../../../domain/errors.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { fitsReserve } from '../../../domain/limits/reserve.ts';
import { allRoles } from '../../../domain/security/role-rules.ts';
import type { Access } from '../../auth/access.ts';
import type { GuardedMethod } from '../../auth/permissions.ts';
import type { Admission } from '../admission.ts';
import { writeAllowed } from '../allowed-commands.ts';
import { checkCaughtUp, needFeature } from '../caught-up.ts';
import { readHeader, writeHeader } from '../fresh-state.ts';
import { tableChange } from '../table-change.ts';
import type { Caller, Header } from '../types.ts';
import { visibleRecords } from '../visible-records.ts';
import type { ListAppliedRequest, ListKeyNamespacesRequest, SetAppliedRequest } from './parse-sources.ts';

interface SourcesParts {
  readonly access: Access;
  readonly admission: Admission;
  readonly replica: Replica;
}

interface Unreadable {
  readonly permission: string;
  readonly identity: string;
}

interface AppliedPage {
  readonly records: readonly AppliedRecord[];
  readonly nextPageToken: string;
  readonly unreadable: readonly Unreadable[];
}

interface NamespacePage {
  readonly namespaces: readonly string[];
  readonly more: boolean;
}

type Named = { readonly key: string } | { readonly name: string };

/** The method that changes an object. Any other policy is set with SetPolicy. */
const changedBy: Partial<Readonly<Record<ObjectKind, GuardedMethod>>> = {
  instance: 'Register',
  setting: 'ConfigPut',
  role: 'PutRole',
  callers: 'SetCallers',
};

/**
 * The records of `rollcall apply`. A record has the permissions of its object, so a forged one can make a source remove
 * only what its author could remove anyway.
 */
export class SourcesApi {
  readonly #parts: SourcesParts;

  constructor(parts: SourcesParts) {
    this.#parts = parts;
  }

  listApplied(request: ListAppliedRequest, caller: Caller): Promise<AppliedPage & { readonly header: Header }> {
    return this.#read(
      'ListApplied',
      caller,
      (): AppliedPage => {
        if ('objects' in request) {
          const seen = request.objects.filter((object) => this.#sees(caller, object));
          const { sourcesOfObjectMax } = appliedLimits;
          const records = seen.flatMap((object) => appliedTo(this.#table, idOf(object)).slice(0, sourcesOfObjectMax));
          return { records, nextPageToken: '', unreadable: [] };
        }
        const records: AppliedRecord[] = [];
        const hidden: AppliedRecord[] = [];
        let nextPageToken = '';
        for (const [id, record] of appliedBy(this.#table, request.source, request.afterId)) {
          (this.#sees(caller, record) ? records : hidden).push(record);
          if (records.length + hidden.length < apiLimits.listPageSizeMax) continue;
          nextPageToken = id;
          break;
        }
        const known = new Set([caller.actor, ...records.map(({ identity }) => identity)]);
        return { records, nextPageToken, unreadable: unreadableOf(hidden, known) };
      },
      'source' in request,
    );
  }

  setApplied(request: SetAppliedRequest, caller: Caller): Promise<{ readonly header: Header }> {
    const { access, admission, replica } = this.#parts;
    const { records, source } = request;
    const checkObjects = (): readonly string[] => {
      for (const each of records) access.check(this.#changedBy(each), caller, () => [targetOf(each)]);
      return [];
    };
    return admission.run('write', caller, async () => {
      await needFeature(replica, 'source', 'applied-records');
      // Roles and rules for callers are protected without enforcement too, when `services` is not called.
      await checkCaughtUp(replica, checkObjects);
      await checkCaughtUp(replica, () => this.#checkCapacity(request, caller));
      const changes = records.map((record) => ({ id: idOf(record), ...record }));
      const { revision } = await writeAllowed(access, replica, {
        body: tableChange(appliedTableName, encodeAppliedCommand({ source, changes }), 'records'),
        caller,
        reason: '',
        requestId: '',
        subject: { method: 'SetApplied', services: checkObjects, target: source },
      });
      return { header: writeHeader(replica, revision) };
    });
  }

  listKeyNamespaces(
    { after, kind }: ListKeyNamespacesRequest,
    caller: Caller,
  ): Promise<NamespacePage & { readonly header: Header }> {
    const { access, replica } = this.#parts;
    return this.#read('ListKeyNamespaces', caller, (): NamespacePage => {
      const table = replica.state.table(kind === 'key' ? configTableName : lockTableName);
      const all = kind === 'key' ? configNamespaces(table.scopes()) : lockNamespaces(table);
      const namespaces: string[] = [];
      for (const namespace of all.filter((each) => each > after).sort()) {
        const read = (prefix: string): Iterable<Named> =>
          (kind === 'key' ? configKeysIn : locksIn)(table, namespace, prefix, '');
        const [first] = visibleRecords(access, caller, { namespace, prefix: '', kind, read, nameOf });
        if (first === undefined) continue;
        if (namespaces.length === apiLimits.listPageSizeMax) return { namespaces, more: true };
        namespaces.push(namespace);
      }
      return { namespaces, more: false };
    });
  }

  get #table(): ReturnType<Replica['state']['table']> {
    return this.#parts.replica.state.table(appliedTableName);
  }

  #read<Page>(
    method: GuardedMethod,
    caller: Caller,
    read: () => Page,
    isOfSource: boolean = false,
  ): Promise<Page & { readonly header: Header }> {
    const { access, admission, replica } = this.#parts;
    return admission.run('read', caller, async () => {
      await replica.readBarrier();
      access.check(method, caller);
      // So `apply` fails before it takes its lock, and `--diff` fails like the run that it previews.
      if (isOfSource) await needFeature(replica, 'source', 'applied-records');
      return { header: readHeader(replica, 'linearizable'), ...read() };
    });
  }

  #changedBy({ kind, name: service, namespace }: ObjectName): GuardedMethod {
    const policies = this.#parts.replica.state.table(policyTableName);
    const isGuarded = kind === 'secure' && callerRuleOf(policies, { namespace, service }) !== undefined;
    return isGuarded ? 'SetCallers' : (changedBy[kind] ?? 'SetPolicy');
  }

  #sees(caller: Caller, object: ObjectName): boolean {
    const { access } = this.#parts;
    if (object.kind === 'role') return access.may(caller, 'read', allRoles);
    const kind = object.kind === 'setting' ? 'key' : 'service';
    return access.enforcement !== 'on' || access.may(caller, 'read', targetOf(object), kind);
  }

  /** Counts by identity, since a caller can invent sources. Concurrent writes may exceed the limits slightly. */
  #checkCapacity({ records, source }: SetAppliedRequest, { actor }: Caller): void {
    const { recordsMax, sourcesOfObjectMax } = appliedLimits;
    const table = this.#table;
    const isFull = !fitsReserve(recordsMax, countApplied(table), () => countApplied(table, actor));
    for (const record of records.filter(({ digest }) => digest !== '')) {
      const present = appliedTo(table, idOf(record));
      if (present.some((each) => each.source === source)) continue;
      const sources = present.filter(({ identity }) => identity === actor).map((each) => each.source);
      if (isFull) throw invalidField('records', `would exceed the limit of ${recordsMax} per cluster; prune a source`);
      if (sources.length < sourcesOfObjectMax) continue;
      const problem = `${objectText(record)} has ${sources.length} sources, the limit: ${sources.join(', ')}`;
      throw invalidField('source', `${problem}; use one of them, or prune one`);
    }
  }
}

/** Tells of hidden records with no name that the caller does not know already. */
function unreadableOf(hidden: readonly AppliedRecord[], known: ReadonlySet<string>): Unreadable[] {
  const all = hidden.map(({ identity, kind, namespace, source }) => {
    const names = source.startsWith(`${namespace}/`) ? `${namespace}/*` : '*';
    const target = kind === 'role' ? allRoles : kind === 'setting' ? `key:${names}` : names;
    return { permission: `read=${target}`, identity: known.has(identity) ? identity : '' };
  });
  return [...new Map(all.map((each) => [`${each.permission} ${each.identity}`, each])).values()];
}

function nameOf(record: Named): string {
  return 'key' in record ? record.key : record.name;
}

function idOf(object: ObjectName): string {
  return createHash('sha256').update(objectText(object)).digest('hex').slice(0, appliedIdDigits);
}

/** How rules name the object. */
function targetOf(object: ObjectName): string {
  return `${object.namespace}/${object.kind === 'setting' ? object.name : serviceOfObject(object)}`;
}
