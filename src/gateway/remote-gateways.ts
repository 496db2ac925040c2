import { readFile } from 'node:fs/promises';
import { gatewayProtocol } from '../client/resolve/fallback-places.ts';
import type { ResolvedEndpoint } from '../client/types.ts';
import type { GatewayConfig } from './config.ts';
import { fromGatewayHeader, tokenHeader } from './headers.ts';
import { Problem } from './problem.ts';
import { RereadFiles, type RereadOptions } from './reread-files.ts';

/** The headers and CA for a request to a remote cluster's gateway. */
export interface RemoteHop {
  readonly headers: Readonly<Record<string, string>>;
  /** PEM; undefined: Node's default CAs. */
  readonly ca: string | undefined;
}

/** Undefined: the endpoint is an instance. Throws Problem if the configuration lacks that cluster. */
export type RemoteHopLookup = (server: ResolvedEndpoint & { done(): void }, service: string) => RemoteHop | undefined;

/** Rejects if a file cannot be read. */
export async function openRemoteGateways(
  { remotes }: Pick<GatewayConfig, 'remotes'>,
  options: Omit<RereadOptions<unknown>, 'read'>,
): Promise<{ readonly findHop: RemoteHopLookup; readonly files: RereadFiles<unknown> }> {
  const read = async (): Promise<ReadonlyMap<string, { readonly token: string; readonly ca: string | undefined }>> => {
    const all = Object.entries(remotes).map(async ([name, { ca, tokenFile }]) => {
      const token = (await readFile(tokenFile, 'utf8')).trim();
      if (!/^[!-~]+$/.test(token)) throw new Error(`${tokenFile} must hold one token`);
      return [name, { token, ca: ca === '' ? undefined : await readFile(ca, 'utf8') }] as const;
    });
    return new Map(await Promise.all(all));
  };
  const files = await RereadFiles.open({ ...options, read });
  const findHop: RemoteHopLookup = (server, service) => {
    if (server.protocol !== gatewayProtocol) return undefined;
    const found = files.content.get(server.cluster ?? '');
    if (found !== undefined)
      return { headers: { [tokenHeader]: found.token, [fromGatewayHeader]: service }, ca: found.ca };
    server.done();
    throw new Problem(
      502,
      `this gateway has no token for cluster ${server.cluster}; add it to \`remotes\` in its configuration`,
    );
  };
  return { findHop, files };
}
