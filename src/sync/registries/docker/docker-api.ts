import * as z from 'zod';
import type { RegistryConfig } from '../../config.ts';
import { SyncError } from '../../connector.ts';
import { maybeList, maybeText, pairs } from '../fields.ts';
import { RemoteHttp, unlessStatus } from '../remote-http.ts';

export const serviceLabel = 'rollcall.service';
/** `True` for a container of `docker compose run`. */
export const oneOffLabel = 'com.docker.compose.oneoff';

/** An idle stream of events is opened again after this time. It has no heartbeat. */
const idleMsMax = 600_000;

function maybeMap<Value extends z.ZodType>(value: Value) {
  return z
    .record(z.string(), value)
    .nullish()
    .transform((map): Readonly<Record<string, z.output<Value>>> => map ?? {});
}

const bindings = maybeMap(maybeList(z.object({ HostIp: maybeText, HostPort: maybeText })));

const container = z.object({
  Id: z.string(),
  Name: maybeText,
  State: z.object({ Status: z.string(), StartedAt: maybeText, Health: z.object({ Status: maybeText }).nullish() }),
  Config: z.object({
    Labels: pairs,
    ExposedPorts: maybeMap(z.unknown()),
    // Podman 4 writes a number.
    StopSignal: z.union([z.string(), z.number()]).nullish(),
    StopTimeout: z.number().nullish(),
  }),
  HostConfig: z.object({ NetworkMode: maybeText, PortBindings: bindings }),
  NetworkSettings: z.object({
    Networks: maybeMap(
      z.object({
        IPAddress: maybeText,
        // The short id has moved from one to the other in API 1.45.
        Aliases: maybeList(z.string()),
        DNSNames: maybeList(z.string()),
      }),
    ),
    Ports: bindings,
  }),
});

const event = z.object({
  Type: maybeText,
  Action: maybeText,
  Actor: z.object({ ID: maybeText, Attributes: pairs }),
});

export type Container = z.output<typeof container>;
export type DockerEvent = z.output<typeof event>;

export function shortId(id: string): string {
  return id.slice(0, 12);
}

const socketAdvice: ReadonlyMap<unknown, string> = new Map([
  ['ENOENT', 'start Docker, mount its socket into this container, or set DOCKER_HOST'],
  ['EACCES', "run the sync as root or in the socket's group; under SELinux, add the security option label=disable"],
]);

/** The read-only part of Docker's Engine API that the sync needs. */
export class DockerApi {
  readonly #http: RemoteHttp;
  #version = '';

  constructor(http: RemoteHttp) {
    this.#http = http;
  }

  /** Adopts the engine's own API version: engines reject old versions, and the fields above are the same in all. */
  async ping(signal: AbortSignal): Promise<void> {
    const headers = await this.#http.headers({ path: '/_ping', signal }).catch((error: Error) => {
      const advice = socketAdvice.get((error.cause as NodeJS.ErrnoException | undefined)?.code);
      throw advice === undefined ? error : new SyncError(`${error.message}; ${advice}`);
    });
    const version = String(headers['api-version']);
    this.#version = /^\d+\.\d+$/.test(version) ? `/v${version}` : '';
  }

  /** The engine's host name, and an id that outlasts its restarts. */
  async info(signal: AbortSignal): Promise<{ readonly Name: string; readonly ID: string }> {
    const call = { path: `${this.#version}/info`, signal };
    return (await this.#http.json(call, z.object({ Name: z.string(), ID: maybeText }))).value;
  }

  /** The ids of the running containers with the label. The other fields of this list can be outdated. */
  async labelled(signal: AbortSignal): Promise<readonly string[]> {
    const query = { filters: JSON.stringify({ label: [serviceLabel] }) };
    const call = { path: `${this.#version}/containers/json`, query, signal };
    return (await this.#http.json(call, z.array(z.object({ Id: z.string() })))).value.map(({ Id }) => Id);
  }

  /** Undefined: there is no such container. */
  async inspect(id: string, signal: AbortSignal): Promise<Container | undefined> {
    const call = { path: `${this.#version}/containers/${encodeURIComponent(id)}/json`, signal };
    return (await this.#http.json(call, container).catch(unlessStatus(404)))?.value;
  }

  /** Ends without an error if an open stream breaks, since proxies cut idle ones. */
  async *events(onOpen: () => void, signal: AbortSignal): AsyncGenerator<readonly DockerEvent[]> {
    const query = { filters: JSON.stringify({ type: ['container', 'network'] }) };
    let isOpen = false;
    try {
      yield* this.#http.lines({ path: `${this.#version}/events`, query, waitMs: idleMsMax, signal }, event, () => {
        isOpen = true;
        onOpen();
      });
    } catch (error) {
      if (!isOpen || !(error instanceof SyncError) || error.cause === undefined) throw error;
    }
  }
}

export async function withEngine<Result>(
  config: RegistryConfig,
  use: (api: DockerApi) => Promise<Result>,
): Promise<Result> {
  const http = new RemoteHttp(config);
  try {
    return await use(new DockerApi(http));
  } finally {
    await http.close();
  }
}
