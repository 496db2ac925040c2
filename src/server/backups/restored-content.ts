import { accessTableName, type ListedToken, rolesIn, tokensIn } from '../../core/state-machine/tables/access-table.ts';
import { allDrains, drainTableName } from '../../core/state-machine/tables/drain-table.ts';
import type { NewCluster } from './new-cluster.ts';

/** A summary of a restored cluster, for an operator to review before clients use it. */
export interface RestoredContent {
  readonly clusterId: string;
  readonly revision: number;
  readonly instances: number;
  readonly services: number;
  readonly formerFolder: string;
  readonly tokens: ListedToken[];
  readonly roles: { readonly name: string; readonly identities: string[] }[];
  readonly drains: {
    readonly namespace: string;
    readonly service: string;
    readonly what: string;
    readonly reason: string;
    readonly identity: string;
  }[];
}

export function contentOf({ clusterId, formerFolder, registry }: NewCluster): RestoredContent {
  const access = registry.table(accessTableName);
  const { instances, services } = registry.counts();
  return {
    clusterId,
    revision: registry.position.revision,
    instances,
    services,
    formerFolder,
    tokens: [...tokensIn(access)].map(({ createdBy, createdMs, expiresMs, id, name }) => {
      return { createdBy, createdMs, expiresMs, id, name };
    }),
    roles: [...rolesIn(access)].map(({ identities, name }) => ({ identities: [...identities], name })),
    drains: [...allDrains(registry.table(drainTableName))].map(({ identity, namespace, reason, selector, service }) => {
      const what = selector.kind === 'all' ? 'all' : `${selector.kind}=${selector.value}`;
      return { namespace, service, what, reason, identity };
    }),
  };
}
