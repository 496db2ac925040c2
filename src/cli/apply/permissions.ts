import { listText } from '../../base/text/quantities.ts';
import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import type { Verb } from '../../client/types.ts';
import { type ObjectName, serviceOfObject } from '../../domain/applied.ts';
import { allRoles } from '../../domain/security/role-rules.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { groupBy, mapConcurrently } from './batches.ts';
import { ifSupported } from './older-members.ts';

/** `read`: in order to change it. */
type Action = 'preview' | 'read' | 'change';
type Target = ObjectName<string> & { readonly needsAdmin?: boolean };

interface Need {
  readonly verb: Verb;
  readonly records: 'service' | 'key' | 'lock';
  /** Empty: the name is a pattern for all namespaces. */
  readonly namespace: string;
  readonly name: string;
}

const everything: Need = { verb: 'admin', records: 'service', namespace: '', name: '*' };
const readingRoles: Need = { verb: 'read', records: 'service', namespace: '', name: allRoles };
const changingVerbs: Readonly<Record<string, Verb>> = { instance: 'register', setting: 'configure', callers: 'admin' };
const namedMax = 10;

/** What the caller may do. Members check it again for each request. */
export class Permissions {
  /** The caller's identity, and then its groups. */
  readonly names: readonly string[];
  readonly #client: RollcallClient;
  readonly #isEnforced: boolean;
  readonly #answers = new Map<string, Promise<boolean>>();

  private constructor(client: RollcallClient, names: readonly string[], isEnforced: boolean) {
    this.names = names;
    this.#client = client;
    this.#isEnforced = isEnforced;
  }

  static async of(client: RollcallClient): Promise<Permissions> {
    const caller = await ifSupported(client.access.whoAmI());
    if (caller === undefined) return new Permissions(client, ['anonymous'], false);
    const isEnforced = caller.enforcement === 'on';
    if (isEnforced && caller.problem !== '') {
      throw new CliError(exitCodes.denied, caller.problem, 'use another token or certificate', {
        reason: 'UNAUTHENTICATED',
        code: 'UNAUTHENTICATED',
      });
    }
    return new Permissions(client, [caller.identity, ...(caller.groups ?? [])], isEnforced);
  }

  mayReadRoles(): Promise<boolean> {
    return this.#has(readingRoles);
  }

  mayChange(object: ObjectName<string>): Promise<boolean> {
    return this.#has(needOf('change', object));
  }

  async mayReadAll(namespace: string): Promise<boolean> {
    const all = { verb: 'read', namespace, name: '*' } as const;
    return (await this.#has({ ...all, records: 'service' })) && this.#has({ ...all, records: 'key' });
  }

  mayLock(namespace: string, name: string): Promise<boolean> {
    return this.#has({ verb: 'configure', records: 'lock', namespace, name });
  }

  /** A message that names the missing rules, if there are any. */
  async lackOf(action: Action, objects: readonly Target[]): Promise<string | undefined> {
    const needs = groupBy(
      objects.map((object) => needOf(action, object)),
      ruleText,
    );
    const lacking = await mapConcurrently(needs, async ([need]) => ((await this.#has(need)) ? [] : [ruleText(need)]));
    if (lacking.flat().length === 0) return undefined;
    return `${this.names[0]} lacks these permissions: ${listText(lacking.flat(), namedMax)}`;
  }

  /** @throws CliError that names the missing rules. */
  async check(action: Action, objects: readonly Target[]): Promise<void> {
    const message = await this.lackOf(action, objects);
    if (message === undefined) return;
    const hint = 'let an administrator add them to your role, or remove those objects from the files';
    throw new CliError(exitCodes.denied, message, hint, { reason: 'PERMISSION_DENIED', code: 'PERMISSION_DENIED' });
  }

  /** Most roles cover a namespace, which saves a request for each name. */
  async #has(need: Need): Promise<boolean> {
    if (need === readingRoles) return (await this.#ask(everything)) || this.#ask(need).catch(unknownToMember);
    if (!this.#isEnforced && need.verb !== 'admin') return true;
    return (await this.#ask({ ...need, name: '*' })) || this.#ask(need);
  }

  #ask(need: Need): Promise<boolean> {
    const can = { verb: need.verb, [need.records]: targetOf(need) };
    const answer =
      this.#answers.get(ruleText(need)) ??
      ifSupported(this.#client.access.whoAmI({ can })).then((caller) => caller?.allowed ?? true);
    this.#answers.set(ruleText(need), answer);
    return answer;
  }
}

/** Older members reject the name of the roles. */
function unknownToMember(error: unknown): false {
  if (error instanceof ClientError && error.reason === 'INVALID_FIELD') return false;
  throw error;
}

function needOf(action: Action, object: Target): Need {
  const { kind, name, namespace, needsAdmin } = object;
  if (kind === 'role' || kind === 'enforcement') return action === 'preview' ? readingRoles : everything;
  const verb = action !== 'change' ? 'read' : needsAdmin ? 'admin' : (changingVerbs[kind] ?? 'operate');
  if (kind === 'setting') return { verb, records: 'key', namespace, name };
  return { verb, records: 'service', namespace, name: serviceOfObject(object) };
}

function targetOf({ name, namespace }: Need): string {
  return namespace === '' ? name : `${namespace}/${name}`;
}

function ruleText(need: Need): string {
  return `${need.verb}=${need.records === 'service' ? '' : `${need.records}:`}${targetOf(need)}`;
}
