import { chooseFrom } from '../../domain/routing/choose-instances.ts';
import { priorities } from '../../domain/routing/routing.ts';
import type { RoutedEndpoint } from '../follow/routing-answer.ts';

/** `standby`: connected, and called if others fail. `unused`: a standby target without a connection. */
export type StandbyRole = 'standby' | 'unused';

/** Connections to the standby targets of one group and priority. */
export const standbyConnectionsMax = 16;

/**
 * The role of each target above priority 0, by id. Other zones may have thousands of them.
 * @internal
 */
export function standbyRoles(targets: readonly RoutedEndpoint[], seed: string): ReadonlyMap<string, StandbyRole> {
  const roles = new Map<string, StandbyRole>();
  const levels = new Map<string, RoutedEndpoint[]>();
  for (const target of targets.filter(({ priority }) => priority !== priorities.called)) {
    const key = `${target.group} ${target.priority}`;
    const level = levels.get(key) ?? [];
    level.push(target);
    levels.set(key, level);
    roles.set(target.id, 'unused');
  }
  for (const level of levels.values()) {
    for (const { id } of chooseFrom(level, { zone: '', seed, countMax: standbyConnectionsMax }))
      roles.set(id, 'standby');
  }
  return roles;
}
