import { readFile } from 'node:fs/promises';
import { must } from '../base/assert.ts';
import { type Caller, KnownCallers, RateLimit } from './known-callers.ts';
import type { GatewayConfig } from './config.ts';
import { RereadFiles, type RereadOptions } from './reread-files.ts';

export interface CallerTokens {
  readonly callers: KnownCallers;
  readonly files: RereadFiles<unknown>;
}

/** Loads the callers' token files. Rejects if a file is unreadable or has no token. */
export async function openCallers(
  { anonymous, callers: settings }: Pick<GatewayConfig, 'anonymous' | 'callers'>,
  options: Omit<RereadOptions<unknown>, 'read'>,
): Promise<CallerTokens> {
  const { clock } = options;
  const callerOf = (name: string, callsPerSecond = 0): [string, Caller] => {
    return [name, { name, hasToken: true, gate: new RateLimit(callsPerSecond || Infinity, clock) }];
  };
  const named = new Map(Object.entries(settings).map(([name, { callsPerSecond }]) => callerOf(name, callsPerSecond)));
  const read = async (): Promise<readonly (readonly [token: string, name: string])[]> => {
    const found = Object.entries(settings).map(async ([name, { tokenFile }]) => {
      return (await tokensIn(tokenFile)).map((token) => [token, name] as const);
    });
    return (await Promise.all(found)).flat();
  };
  const files = await RereadFiles.open({ ...options, read });
  const byToken = () => new Map(files.content.map(([token, name]) => [token, must(named.get(name), name)]));
  const stranger = { ...callerOf('anonymous')[1], hasToken: false };
  const callers = new KnownCallers(byToken(), anonymous ? stranger : undefined);
  files.onChange(() => callers.replace(byToken()));
  return { callers, files };
}

/** Reads one token per line, so that both the old and the new token work during rotation. */
async function tokensIn(file: string): Promise<readonly string[]> {
  const tokens = (await readFile(file, 'utf8')).split('\n').map((line) => line.trim());
  const found = tokens.filter((token) => token !== '');
  if (found.length === 0) throw new Error(`${file} holds no token`);
  return found;
}
