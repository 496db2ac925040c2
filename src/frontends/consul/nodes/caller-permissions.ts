import { createHash } from 'node:crypto';
import type { Replica } from '../../../core/replica/types.ts';
import { accessTableName, rolesIn } from '../../../core/state-machine/tables/access-table.ts';
import type { Caller } from '../../../registry/api/types.ts';
import type { Access } from '../../../registry/auth/access.ts';
import type { PermissionsResponse } from '../agent-protocol.ts';

interface Rules {
  /** The cluster id and revision of these rules. */
  readonly source: string;
  readonly digest: number;
  readonly names: readonly string[];
}

/** Lists a caller's own permissions, which its agent applies while no member responds. */
export class CallerPermissions {
  readonly #access: Access;
  readonly #replica: Pick<Replica, 'clusterId' | 'state'>;
  #rules: Rules | undefined;

  constructor(access: Access, replica: Pick<Replica, 'clusterId' | 'state'>) {
    this.#access = access;
    this.#replica = replica;
  }

  /** Changes with the roles and tokens, the cluster, and this member's `auth.enforce` and `auth.administrators`. */
  get revision(): number {
    return this.#current().digest;
  }

  of(caller: Caller, namespace: string): PermissionsResponse {
    const access = this.#access;
    if (caller.problem !== undefined && access.enforcement === 'on') throw caller.problem;
    const prefix = `${namespace}/`;
    const patternsFor = (verb: 'read' | 'register'): readonly string[] => {
      if (access.enforcement !== 'on' || access.may(caller.actor, verb, `${prefix}*`)) return ['*'];
      const names = this.#current().names.filter(
        (name) => name.startsWith(prefix) && access.may(caller.actor, verb, name),
      );
      return names.map((name) => name.slice(prefix.length));
    };
    const { expiresMs: ExpiresMs } = caller;
    return { Revision: this.revision, Read: patternsFor('read'), Register: patternsFor('register'), ExpiresMs };
  }

  /** Cached, because all agents request their permissions at about the same time after a role changes. */
  #current(): Rules {
    const access = this.#access;
    const source = `${this.#replica.clusterId} ${access.revision}`;
    if (this.#rules?.source === source) return this.#rules;
    const table = this.#replica.state.table(accessTableName);
    const rules = [...rolesIn(table)].flatMap((role) => role.rules);
    const names = [...new Set(rules.filter(({ kind }) => kind === 'service').map(({ name }) => name))];
    const administrators = [...access.administrators].sort();
    const hash = createHash('sha256').update(JSON.stringify([source, access.enforcement, administrators]));
    return (this.#rules = { source, digest: hash.digest().readUIntBE(0, 6), names });
  }
}
