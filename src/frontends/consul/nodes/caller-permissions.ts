import type { Replica } from '../../../core/replica/types.ts';
import { accessTableName, rolesIn } from '../../../core/state-machine/tables/access-table.ts';
import type { Caller } from '../../../registry/api/types.ts';
import type { Access } from '../../../registry/auth/access.ts';
import type { PermissionsResponse } from '../agent-protocol.ts';

/** Lists a caller's own permissions, which its agent applies while no member responds. */
export class CallerPermissions {
  readonly #access: Access;
  readonly #replica: Pick<Replica, 'state'>;
  #revision = -1;
  #ruleNames: readonly string[] = [];

  constructor(access: Access, replica: Pick<Replica, 'state'>) {
    this.#access = access;
    this.#replica = replica;
  }

  of(caller: Caller, namespace: string): PermissionsResponse {
    const access = this.#access;
    if (caller.problem !== undefined && access.enforcement === 'on') throw caller.problem;
    const prefix = `${namespace}/`;
    const patternsFor = (verb: 'read' | 'register'): readonly string[] => {
      if (access.enforcement !== 'on' || access.may(caller.actor, verb, `${prefix}*`)) return ['*'];
      const names = this.#names().filter((name) => name.startsWith(prefix) && access.may(caller.actor, verb, name));
      return names.map((name) => name.slice(prefix.length));
    };
    const { expiresMs: ExpiresMs } = caller;
    return { Revision: access.revision, Read: patternsFor('read'), Register: patternsFor('register'), ExpiresMs };
  }

  /** After a change of a role, all agents ask at about the same time. */
  #names(): readonly string[] {
    if (this.#revision !== this.#access.revision) {
      const rules = [...rolesIn(this.#replica.state.table(accessTableName))].flatMap((role) => role.rules);
      this.#ruleNames = [...new Set(rules.filter(({ kind }) => kind === 'service').map(({ name }) => name))];
      this.#revision = this.#access.revision;
    }
    return this.#ruleNames;
  }
}
