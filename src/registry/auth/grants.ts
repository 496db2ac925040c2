import type { RecordKind, Role, Rule, Verb } from '../../core/state-machine/tables/access-table.ts';
import { allRoles } from '../../domain/security/role-rules.ts';
import { restartedServiceOf } from '../../domain/settings/restart-lock.ts';
import type { Grantee } from './identity.ts';

/** Covers every name. */
export const everything = '*';
export const memberPrefix = 'member:';
const noRules: readonly Rule[] = [];
const allRules: readonly Rule[] = [{ kind: 'service', name: everything, verbs: ['admin'] }];

/** What one revision of the roles allows to whom, whether it is enforced or not. */
export class Grants {
  readonly #byIdentity = new Map<string, readonly Rule[]>();
  /** A list checks one caller against many names. */
  readonly #byGroups = new WeakMap<readonly string[], readonly Rule[]>();

  /** @param administrators May do everything, whatever the roles are. */
  constructor(roles: Iterable<Role>, administrators: Iterable<string>) {
    const lists = new Map<string, Rule[]>();
    for (const { identities, rules } of roles) {
      for (const identity of identities) {
        const known = lists.get(identity);
        if (known === undefined) lists.set(identity, [...rules]);
        else known.push(...rules);
      }
    }
    for (const [identity, rules] of lists) this.#byIdentity.set(identity, rules);
    for (const identity of administrators) this.#byIdentity.set(identity, allRules);
  }

  may(who: Grantee, verb: Verb, target: string, kind: RecordKind): boolean {
    const isGranted = this.#of(who).some(
      (rule) => isForEverything(rule) || (allows(rule, verb, kind) && covers(rule.name, target)),
    );
    if (isGranted || kind !== 'lock' || verb !== 'configure') return isGranted;
    // Without this lock, the instances of a service could not take turns to restart.
    const service = restartedServiceOf(target);
    return service !== undefined && this.may(who, 'register', service, 'service');
  }

  /**
   * Whether a caller that may read a key also gets its secret value. `read` for a whole namespace alone is the rule of
   * a viewer. A writer of the key, or a program that runs in the namespace, needs the value.
   */
  maySeeSecret(who: Grantee, namespace: string, key: string): boolean {
    const [target, whole] = [`${namespace}/${key}`, `${namespace}/*`];
    const suffices = (rule: Rule): boolean =>
      (allows(rule, 'read', 'key') && covers(rule.name, target) && !covers(rule.name, whole)) ||
      (allows(rule, 'register', 'service') && (covers(rule.name, whole) || covers(whole, rule.name)));
    return this.may(who, 'configure', target, 'key') || this.#of(who).some(suffices);
  }

  /** Whether the caller has this verb for any record; without a verb: any rule. */
  hasAny(who: Grantee, verb?: Verb, kind: RecordKind = 'service'): boolean {
    if (kind === 'lock' && verb === 'configure' && this.hasAny(who, 'register')) return true;
    return this.#of(who).some(
      (rule) => verb === undefined || isForEverything(rule) || (allows(rule, verb, kind) && rule.name !== allRoles),
    );
  }

  /** The parts of a pattern that the caller may read, as sorted, non-overlapping names and patterns. */
  readableParts(who: Grantee, pattern: string, kind: RecordKind): readonly string[] {
    if (this.may(who, 'read', pattern, kind)) return [pattern];
    const names = this.#of(who)
      .filter((rule) => allows(rule, 'read', kind) && covers(pattern, rule.name))
      .map(({ name }) => name);
    const parts: string[] = [];
    for (const name of names.toSorted(widerFirst)) if (!covers(parts.at(-1) ?? '', name)) parts.push(name);
    return parts;
  }

  /** Whether a role or the administrators name this identity. */
  names(identity: string): boolean {
    return this.#byIdentity.has(identity);
  }

  #of({ actor, groups }: Grantee): readonly Rule[] {
    // Members trust one another, and could write through the peer port anyway.
    if (actor.startsWith(memberPrefix)) return allRules;
    if (groups === undefined) return this.#byIdentity.get(actor) ?? noRules;
    const known = this.#byGroups.get(groups);
    if (known !== undefined) return known;
    const rules = [...new Set([actor, ...groups].flatMap((identity) => this.#byIdentity.get(identity) ?? noRules))];
    this.#byGroups.set(groups, rules);
    return rules;
  }
}

/** `admin` includes the other verbs: administrators could give themselves these anyway. */
function allows(rule: Rule, verb: Verb, kind: RecordKind): boolean {
  return rule.kind === kind && (rule.verbs.includes(verb) || rule.verbs.includes('admin'));
}

/** `admin` on all services grants `admin` on the cluster and every kind of record. */
function isForEverything({ kind, name, verbs }: Rule): boolean {
  return kind === 'service' && name === everything && verbs.includes('admin');
}

/** @param target A name, or a prefix followed by `*`: all matching names must be covered. */
function covers(pattern: string, target: string): boolean {
  return pattern.endsWith('*') && target !== allRoles ? target.startsWith(pattern.slice(0, -1)) : target === pattern;
}

/** A pattern comes before all that it covers. */
function widerFirst(a: string, b: string): number {
  const [first, second] = [a, b].map((name) => name.replace(/\*$/, '')) as [string, string];
  if (first === second) return b.length - a.length;
  return first < second ? -1 : 1;
}
