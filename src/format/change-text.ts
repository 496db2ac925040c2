import type { ServiceChange } from '../client/admin/access-types.ts';

const subjects: Readonly<Record<string, string>> = {
  route: 'route',
  fallback: 'fallback',
  callers: 'rule for callers',
};

/** `route changed: v2=10`, `setting web/pool deleted`. */
export function serviceChangeText(change: Pick<ServiceChange, 'detail' | 'key' | 'kind' | 'removed'>): string {
  const { detail, key, kind, removed } = change;
  if (kind === 'setting') return `setting ${key} ${removed ? 'deleted' : 'changed'}`;
  return `${subjects[kind] ?? `${kind} policy`} ${removed ? 'removed' : 'changed'}${detail && `: ${detail}`}`;
}

/** The words for an update that the members have made for a route or a drain, unless its state says it. */
export function aspectText(aspect: string | undefined, isDrained: boolean): string | undefined {
  if (aspect === 'route') return 'route changed';
  return aspect === 'drain' && !isDrained ? 'drain ended' : undefined;
}
