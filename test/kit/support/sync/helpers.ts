import type { IncomingMessage, ServerResponse } from 'node:http';
import { text } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';
import { SystemClock } from '../../../../src/base/system-clock.ts';
import { givenRegistry, type RegistryConfig } from '../../../../src/sync/config.ts';
import { isUnusable, type SourceUpdate, type Source } from '../../../../src/sync/connector.ts';
import { ServiceNames } from '../../../../src/sync/names.ts';
import { type Remote, RemoteHttp } from '../../../../src/sync/registries/remote-http.ts';
import { Scratch } from '../../fixtures/scratch.ts';
import { serveHttp } from '../../fixtures/servers.ts';

export function registry(fields: object, name = 'there'): RegistryConfig {
  const config = givenRegistry(name, { kind: 'consul', url: 'http://127.0.0.1:1', import: ['*'], ...fields });
  if ('mistake' in config) throw new Error(`${config.key} ${config.mistake}`);
  return config;
}

/** Creates a Remote that is closed when the test ends. */
export function remoteOf(fields: object): Remote {
  const config = registry(fields);
  const http = new RemoteHttp(config);
  onTestFinished(() => http.close());
  return { config, http, clock: new SystemClock(), cluster: 'ours', names: new ServiceNames(config, 'import') };
}

/** A file that exists until the test ends. */
export function secretFile(content: string): string {
  return new Scratch().write('secret', `${content}\n`);
}

export interface Heard {
  readonly method: string;
  readonly url: URL;
  readonly headers: IncomingMessage['headers'];
  readonly body: string;
}

/** Runs a server until the test ends. A result other than undefined is sent as JSON. */
export async function serve(respond: (heard: Heard, response: ServerResponse) => unknown): Promise<string> {
  const port = await serveHttp((request, response) => {
    void text(request).then((body) => {
      const { headers, method = '', url = '' } = request;
      const value = respond({ method, url: new URL(url, 'http://127.0.0.1'), headers, body }, response);
      if (value !== undefined) response.end(JSON.stringify(value));
    });
  });
  return `http://127.0.0.1:${port}`;
}

/** Follows a source until the test ends. The function resolves to the next list or non-empty update. */
export function follow(source: Source): () => Promise<SourceUpdate> {
  const end = new AbortController();
  onTestFinished(() => end.abort());
  const stream = source.follow(end.signal)[Symbol.asyncIterator]();
  return async () => {
    for (;;) {
      const { value } = (await stream.next()) as { value: SourceUpdate };
      if (value.kind !== 'events' || value.services.size > 0) return value;
    }
  };
}

/** The kind, and a line for each instance. */
export function linesOf({ kind, services }: SourceUpdate): readonly string[] {
  const lines = [...services].flatMap(([service, all]) =>
    all.length === 0
      ? `${service} is empty`
      : all.map((each) => {
          if (isUnusable(each)) return `${service}/${each.id}: ${each.reason}`;
          const endpoints = each.endpoints.map(({ address, port, protocol }) => `${protocol}://${address}:${port}`);
          return `${service}/${each.id} ${endpoints.join(' ')} ${each.status}`;
        }),
  );
  return [kind, ...lines.sort()];
}
