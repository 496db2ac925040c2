import type { Clock } from '../../base/clock.ts';
import type { CacheFile } from '../cache-files.ts';
import { pause } from '../connection/backoff.ts';
import { clientLimits } from '../limits.ts';
import type { Header } from '../types.ts';
import type { ConfigChange, ConfigEntry, ConfigListed } from './config-types.ts';

interface CachedSettings {
  readonly header: Header;
  /** Values are in base64. */
  readonly entries: readonly (Omit<ConfigEntry, 'text' | 'value'> & { readonly value: string })[];
  /** The keys that were left out. */
  readonly secrets: readonly string[];
}

interface StaleStartOptions {
  readonly watch: (signal: AbortSignal) => AsyncGenerator<ConfigChange, void>;
  readonly listStale: (signal: AbortSignal) => Promise<ConfigListed>;
  readonly cache: CacheFile<CachedSettings> | undefined;
  /** Whether the consumer has accepted the last step. If given, only such steps are cached. */
  readonly wasAccepted: (() => boolean) | undefined;
  readonly clock: Clock;
  readonly warn: (message: string) => void;
}

/**
 * Yields the steps of a watch, and caches them. While the first one is late, it yields provisional steps: a stale
 * list, or else the cache file.
 * @internal
 */
export async function* withStaleStart(options: StaleStartOptions): AsyncGenerator<ConfigChange, void> {
  const [ended, started] = [new AbortController(), new AbortController()];
  const watch = options.watch(ended.signal);
  const first = watch.next();
  const stopWaiting = (): void => started.abort();
  first.then(stopWaiting, stopWaiting);
  try {
    let before: ConfigChange | undefined;
    for await (const step of provisionalSteps(options, started.signal)) yield (before = following(before, step));
    for (let next = await first; next.done !== true; next = await watch.next()) {
      // A consumer that does not validate may never ask for another step.
      if (options.wasAccepted === undefined) options.cache?.write(toCached(next.value));
      yield following(before, next.value);
      if (options.wasAccepted?.()) options.cache?.write(toCached(next.value));
      else if (options.wasAccepted !== undefined) removeSecrets(options.cache, next.value);
      before = undefined;
    }
  } finally {
    ended.abort();
    await watch.return();
  }
}

async function* provisionalSteps(options: StaleStartOptions, started: AbortSignal): AsyncGenerator<ConfigChange, void> {
  const { cacheAfterMs, staleAfterMs } = clientLimits;
  await pause(options.clock, staleAfterMs, started);
  if (started.aborted) return;
  const listing = staleList(options, started);
  const early = await Promise.race([listing, pause(options.clock, cacheAfterMs - staleAfterMs, started)]);
  const cached = early || started.aborted ? undefined : fromCache(options);
  if (cached !== undefined) yield cached;
  const listed = await listing;
  if (listed === undefined) return;
  const { clusterId, revision } = listed.header;
  if (cached?.header.clusterId !== clusterId || revision >= cached.header.revision) yield stepOf(listed, 'stale');
}

/** Retries until the watch has started or failed. Errors are ignored here, since the watch reports them too. */
async function staleList(
  { clock, listStale }: StaleStartOptions,
  started: AbortSignal,
): Promise<ConfigListed | undefined> {
  while (!started.aborted) {
    try {
      return await listStale(started);
    } catch {
      await pause(clock, clientLimits.backoffMsMax, started);
    }
  }
  return undefined;
}

function stepOf({ entries: changed, header }: ConfigListed, provisional: 'cache' | 'stale'): ConfigChange {
  const entries = new Map(changed.map((entry) => [entry.key, entry]));
  return { header, revision: header.revision, entries, changed, isReset: false, provisional };
}

/** Converts a snapshot to a change relative to `before`. */
function following(before: ConfigChange | undefined, snapshot: ConfigChange): ConfigChange {
  if (before === undefined) return snapshot;
  const deleted = [...before.entries.values()]
    .filter(({ key }) => !snapshot.entries.has(key))
    .map((entry) => ({ ...entry, deleted: true, modifyRevision: snapshot.revision }));
  const isSameCluster = before.header.clusterId === snapshot.header.clusterId;
  const written = snapshot.changed.filter(
    ({ key, modifyRevision }) => !isSameCluster || before.entries.get(key)?.modifyRevision !== modifyRevision,
  );
  return { ...snapshot, isReset: true, changed: [...deleted, ...written] };
}

function toCached({ entries, header }: ConfigChange): CachedSettings {
  const all = [...entries.values()];
  const plain = all.filter(({ secret }) => !secret);
  return {
    header,
    entries: plain.map(({ text: _text, value, ...rest }) => ({
      value: Buffer.from(value).toString('base64'),
      ...rest,
    })),
    secrets: all.filter(({ secret }) => secret).map(({ key }) => key),
  };
}

/** The cache keeps the last accepted settings, but some of their keys may have become secret since. */
function removeSecrets(cache: StaleStartOptions['cache'], { entries: latest }: ConfigChange): void {
  const isSecret = ({ key }: { readonly key: string }): boolean => latest.get(key)?.secret === true;
  cache?.update(({ entries, header, secrets }) => {
    const removed = entries.filter(isSecret).map(({ key }) => key);
    if (removed.length === 0) return undefined;
    return { header, entries: entries.filter((entry) => !isSecret(entry)), secrets: [...secrets, ...removed] };
  });
}

function fromCache({ cache, warn }: StaleStartOptions): ConfigChange | undefined {
  const found = cache?.read();
  if (found === undefined) return undefined;
  const { entries, header, secrets } = found.value;
  const lacking = secrets.length === 0 ? '' : `, without the secrets ${secrets.join(', ')}`;
  warn(`no member responds; the cache has the settings of ${Math.round(found.ageMs / 1_000)} s ago${lacking}`);
  const listed: ConfigListed = {
    header: { ...header, consistency: 'stale', ageMs: header.ageMs + found.ageMs },
    entries: entries.map((entry) => {
      const value = Buffer.from(entry.value, 'base64');
      return { ...entry, value, text: value.toString() };
    }),
  };
  return { lacksSecrets: secrets.length > 0, ...stepOf(listed, 'cache') };
}
