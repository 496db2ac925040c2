// What a gateway reads when it starts. `rollcall check` reads the same, so that both report the same mistakes.
import type { FileRegistry } from '@bufbuild/protobuf';
import type { Clock } from '../base/clock.ts';
import { SystemClock } from '../base/system-clock.ts';
import { environmentValue } from '../base/system-environment.ts';
import { FileError } from '../base/text/file-text.ts';
import { RollcallClient } from '../client/client.ts';
import { ClientError } from '../client/client-error.ts';
import { openCallers } from './caller-tokens.ts';
import type { GatewayConfig } from './config.ts';
import { openCertificate } from './listener/certificate-files.ts';
import { identityPathsOf } from './own-identity.ts';
import { openRemoteGateways } from './remote-gateways.ts';

/** The keys of the configuration that name files. */
export type FileKey = 'callers' | 'registry' | 'remotes' | 'services' | 'tls';

/** Connects only when it is used. @throws ClientError if a credential cannot be used. */
export function clientOf(config: GatewayConfig, onWarning: (message: string) => void, clock?: Clock): RollcallClient {
  const { ca, cacheDirectory, certificate, key, preferredServers, servers, tokenFile } = config.registry;
  const tls = { ca, certificate, key };
  const identity = identityPathsOf(config);
  return new RollcallClient({
    namespace: 'default',
    servers,
    preferredServers,
    serviceName: config.identity.service || 'gateway',
    identity: identity.certificate,
    identityKey: identity.key,
    identityRoots: identity.roots,
    cacheDirectory: cacheDirectory || environmentValue('ROLLCALL_CACHE'),
    onWarning,
    clock,
    ...(ca === '' && certificate === '' ? {} : { tls }),
    ...(tokenFile === '' ? {} : { tokenFile }),
  });
}

/** The client reports the field name without the `registry` section. */
export function registryText({ message }: ClientError): string {
  return `registry.${message.replace(/^tls\./, '')}`;
}

/** Rejects with FileError, since users can correct the files that their configuration names. */
export async function usable<Content>(key: FileKey, opened: Promise<Content>): Promise<Content> {
  try {
    return await opened;
  } catch (error) {
    throw new FileError([{ file: key, line: 0, field: '', text: (error as Error).message }]);
  }
}

/** Loads the types of services that have `protoFiles`. */
export async function typesOf({ services }: GatewayConfig): Promise<ReadonlyMap<string, FileRegistry>> {
  const named = Object.entries(services).filter(([, { protoFiles }]) => protoFiles.length > 0);
  if (named.length === 0) return new Map();
  const { typesOfFiles } = await import('./grpc/proto-files.ts');
  return new Map(named.map(([name, { protoFiles }]) => [name, typesOfFiles(protoFiles)]));
}

/** Why a gateway would not start with the files under this key; undefined if it would. Contacts nobody. */
export async function startProblem(config: GatewayConfig, key: FileKey): Promise<string | undefined> {
  const options = { clock: new SystemClock(), onRejected: (): void => undefined };
  const withoutCache = { ...config, registry: { ...config.registry, cacheDirectory: '' } };
  try {
    if (key === 'registry') clientOf(withoutCache, () => undefined).close();
    else if (key === 'callers') (await usable(key, openCallers(config, options))).files.close();
    else if (key === 'remotes') (await usable(key, openRemoteGateways(config, options))).files.close();
    else if (key === 'services') await usable(key, typesOf(config));
    else if (config.tls.certificate !== '') (await usable(key, openCertificate({ ...config.tls, ...options }))).close();
    return undefined;
  } catch (error) {
    if (error instanceof ClientError) return registryText(error);
    if (error instanceof FileError) return error.message;
    throw error;
  }
}
