// Shared helpers of the `sync`, `import` and `export` commands.
import { FileError } from '../../base/text/file-text.ts';
import { ClientError } from '../../client/client-error.ts';
import type { RegistryConfig, SyncConfig } from '../../sync/config.ts';
import { type Copy, SyncError } from '../../sync/connector.ts';
import type { OnceOptions } from '../../sync/once.ts';
import { syncNamespace } from '../../domain/sync-status.ts';
import { permissionWarnings } from '../access/preview-permissions.ts';
import { type CliContext, type CliIo, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { unlessRejected } from '../unless-rejected.ts';

export const takeOverText = 'take over copies that another Rollcall cluster made';

export async function loadConfig(file: string, { environment, workingDirectory }: CliIo): Promise<SyncConfig> {
  const { loadSyncConfig } = await import('../../sync/config.ts');
  return loadSyncConfig(file, workingDirectory, environment).catch((error: unknown) => {
    if (!(error instanceof FileError)) throw error;
    throw new CliError(exitCodes.usage, error.message, 'correct the file; cluster-configs/sync.yaml has all keys');
  });
}

export async function registryIn(file: string, name: string, io: CliIo): Promise<RegistryConfig> {
  const { registries } = await loadConfig(file, io);
  const found = registries.find((each) => each.name === name);
  if (found !== undefined) return found;
  const hint = `write one of ${registries.map((each) => each.name).join(', ')}`;
  throw new CliError(exitCodes.usage, `${file} has no registry with the name "${name}"`, hint);
}

export function workOnce<Result>(
  context: CliContext,
  config: RegistryConfig,
  { dryRun, takeOver }: { readonly dryRun?: true; readonly takeOver?: true },
  work: (options: OnceOptions) => Promise<Result>,
): Promise<Result> {
  const options = { config, isDryRun: dryRun === true, takesOver: takeOver === true, signal: context.io.interrupted() };
  return withRetryNotices(context, (client) => work({ ...options, client })).catch((error: unknown) => {
    if (options.signal.aborted) {
      throw new CliError(exitCodes.other, 'stopped before the end', 'run the command again', { reason: 'CANCELLED' });
    }
    if (error instanceof ClientError && error.reason === 'LOCKED') {
      const hint = 'stop it first; `rollcall sync status` says where it runs';
      throw new CliError(exitCodes.conflict, runningText(config.name), hint, { reason: 'LOCKED' });
    }
    if (!(error instanceof SyncError)) throw error;
    const hint = 'correct that and run the command again: it resumes where it stopped';
    throw new CliError(exitCodes.other, error.message, hint, { reason: 'REGISTRY_FAILED' });
  });
}

/** For a dry run: why the real run would fail. @param changed Copies in Rollcall. */
export async function obstaclesOf(
  { client, config, isDryRun, signal }: OnceOptions,
  changed: readonly Copy[],
): Promise<readonly string[]> {
  if (!isDryRun) return [];
  const { name, namespace } = config;
  const { locks = [] } = (await unlessRejected(client.listLocks({ namespace: syncNamespace, signal }))) ?? {};
  const instances = changed.map(({ id, service }) => ({ kind: 'instance', namespace, name: `${service}/${id}` }));
  return [
    ...(locks.some((lock) => lock.name === name) ? [`the real run would fail: ${runningText(name)}`] : []),
    ...(await permissionWarnings(client, instances, { namespace: syncNamespace, name })),
  ];
}

function runningText(name: string): string {
  return `a sync for ${name} is already running`;
}

export function keysOf(copies: readonly Copy[]): readonly { readonly service: string; readonly id: string }[] {
  return copies.map(({ id, service }) => ({ service, id }));
}
