import type { Clock } from '../../base/clock.ts';
import { isSettingKey } from '../../domain/settings/releases.ts';
import { releasedKeyOf } from '../../domain/settings/special-keys.ts';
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
  /** `clusterId` is that of the cached settings, if there are any. */
  readonly watch: (signal: AbortSignal, clusterId: string | undefined) => AsyncGenerator<ConfigChange, void>;
  readonly listStale: (signal: AbortSignal) => Promise<ConfigListed>;
  readonly cache: CacheFile<CachedSettings> | undefined;
  /** Whether the consumer has accepted the last step. If given, only such steps are cached. */
  readonly wasAccepted: (() => boolean) | undefined;
  /** Whether the caller's signal or the closing of the client has ended `watch`. */
  readonly isEnded: () => boolean;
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
  const saved = options.cache?.read({ isQuiet: true })?.value;
  const origin = saved && saved.entries.length + saved.secrets.length > 0 ? saved.header.clusterId : undefined;
  const watch = options.watch(ended.signal, origin);
  const first = watch.next();
  const stopWaiting = (): void => started.abort();
  first.then(stopWaiting, stopWaiting);
  try {
    let before: ConfigChange | undefined;
    for await (const step of provisionalSteps(options, origin, started.signal))
      yield (before = following(before, step));
    for (let next = await first; next.done !== true; next = await watch.next()) {
      // First, since the consumer may reject this step, or end the process.
      if (next.value.changed.some(({ secret }) => secret)) await removeSecrets(options.cache, next.value);
      // The watch reports its end, which may have come during the removal.
      if (options.isEnded()) continue;
      // A consumer that does not validate may never ask for another step.
      if (options.wasAccepted === undefined) options.cache?.write(toCached(next.value));
      yield following(before, next.value);
      if (options.wasAccepted?.()) options.cache?.write(toCached(next.value));
      before = undefined;
    }
  } finally {
    ended.abort();
    await watch.return();
  }
}

async function* provisionalSteps(
  options: StaleStartOptions,
  origin: string | undefined,
  started: AbortSignal,
): AsyncGenerator<ConfigChange, void> {
  const { cacheAfterMs, staleAfterMs } = clientLimits;
  await pause(options.clock, staleAfterMs, started);
  if (started.aborted) return;
  const listing = staleList(options, started);
  const early = await Promise.race([listing, pause(options.clock, cacheAfterMs - staleAfterMs, started)]);
  const isUnwritten = ({ entries, header }: ConfigListed): boolean =>
    origin !== undefined && header.clusterId !== origin && !entries.some(({ key }) => isSettingKey(key, ''));
  const isUseful = early && !isUnwritten(early);
  const why = early ? 'the cluster is new, and lacks these settings' : 'no member responds';
  const cached = isUseful || started.aborted ? undefined : fromCache(options, why);
  if (cached !== undefined) yield cached;
  const listed = await listing;
  if (listed === undefined || isUnwritten(listed)) return;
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

/** A gradual release counts as secret while its key is. */
function isSecret(key: string, { entries }: ConfigChange): boolean {
  return [key, releasedKeyOf(key) ?? key].some((name) => entries.get(name)?.secret);
}

function toCached(step: ConfigChange): CachedSettings {
  const plain = [...step.entries.values()].filter(({ key }) => !isSecret(key, step));
  return {
    header: step.header,
    entries: plain.map(({ text: _text, value, ...rest }) => ({
      value: Buffer.from(value).toString('base64'),
      ...rest,
    })),
    secrets: [...step.entries.keys()].filter((key) => isSecret(key, step)),
  };
}

/** Removes the keys that have become secret since they were saved. */
async function removeSecrets(cache: StaleStartOptions['cache'], step: ConfigChange): Promise<void> {
  await cache?.redact(({ entries, header, secrets }) => {
    const removed = entries.map(({ key }) => key).filter((key) => isSecret(key, step));
    if (removed.length === 0) return undefined;
    return { header, entries: entries.filter(({ key }) => !isSecret(key, step)), secrets: [...secrets, ...removed] };
  });
}

function fromCache({ cache, warn }: StaleStartOptions, why: string): ConfigChange | undefined {
  const found = cache?.read();
  if (found === undefined) return undefined;
  const { entries, header, secrets } = found.value;
  const lacking = secrets.length === 0 ? '' : `, without the secrets ${secrets.join(', ')}`;
  warn(`${why}; the cache has the settings of ${Math.round(found.ageMs / 1_000)} s ago${lacking}`);
  const listed: ConfigListed = {
    header: { ...header, consistency: 'stale', ageMs: header.ageMs + found.ageMs },
    entries: entries.map((entry) => {
      const value = Buffer.from(entry.value, 'base64');
      return { ...entry, value, text: value.toString() };
    }),
  };
  return { lacksSecrets: secrets.length > 0, ...stepOf(listed, 'cache') };
}
