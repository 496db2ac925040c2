// The driver of the TypeScript library, and the model for other languages. It uses only the public API.
import * as grpc from '@grpc/grpc-js';
import { register } from '../../../../src/client/grpc.ts';
import {
  type ConfigView,
  type Lock,
  RollcallClient,
  type ServiceResolver,
  type Session,
} from '../../../../src/client/index.ts';
import type { CallRequest } from '../callers/caller.ts';
import { grpcCall, grpcClient } from './grpc-call.ts';
import { print, serve } from './json-lines.ts';

interface Query {
  readonly service: string;
  readonly tag?: string;
}

interface Key {
  readonly service: string;
  readonly id: string;
}

interface Registration extends Key {
  readonly address: string;
  readonly port: number;
  readonly version?: string;
  readonly ttlMs?: number;
}

type Values = Readonly<Record<string, string>>;

let client: RollcallClient;
const sessions = new Map<string, Session>();
const resolvers = new Map<string, ServiceResolver>();
const channels = new Map<string, grpc.Client>();
const views = new Map<string, ConfigView<Values>>();
const locks = new Map<string, Lock>();

function cached<T>(map: Map<string, T>, { service, tag }: Query, create: (options: object) => T): T {
  const key = `${service}/${tag}`;
  const value = map.get(key) ?? create(tag === undefined ? {} : { filter: { tags: [tag] } });
  map.set(key, value);
  return value;
}

function take<T>(map: Map<string, T>, key: string): T {
  const value = map.get(key);
  if (value === undefined) throw new Error(`this driver does not hold ${key}`);
  map.delete(key);
  return value;
}

function resolverOf(query: Query): ServiceResolver {
  return cached(resolvers, query, (options) => client.resolver(query.service, options));
}

function channelOf(query: Query): grpc.Client {
  return cached(channels, query, (options) => {
    register(grpc, client, options);
    return grpcClient(`rollcall:///${query.service}`);
  });
}

function parse(values: Values): Values {
  if (Object.values(values).includes('invalid')) throw new Error('a value is invalid');
  return values;
}

serve({
  connect() {
    client = RollcallClient.fromEnvironment();
  },

  async register({ address, id, port, service, ttlMs, version }: Registration) {
    const session = client.openSession({ ttlMs, onLost: () => print({ event: 'lost', service, id }) });
    sessions.set(`${service}/${id}`, session);
    const endpoints = [{ name: 'main', protocol: 'http', address, port }];
    const { incarnation } = await session.register({ service, id, version, endpoints });
    return { incarnation };
  },

  async retire({ id, service }: Key) {
    const session = take(sessions, `${service}/${id}`);
    await session.retire({ service, id });
    await session.close();
  },

  async call(request: Query & CallRequest & { protocol: 'http' | 'grpc' }) {
    const { headers, method, protocol, service, tag, timeoutMs } = request;
    if (protocol === 'grpc') return grpcCall(channelOf(request), request);
    const options = { method, headers, signal: AbortSignal.timeout(timeoutMs) };
    const response = await (tag === undefined
      ? client.fetch(service, '/', options)
      : resolverOf(request).fetch('/', options));
    return { status: response.status, body: await response.text() };
  },

  async pick(query: Query & { failed?: boolean }) {
    const resolver = resolverOf(query);
    await resolver.ready();
    const { address, done, id, port } = resolver.pick();
    done({ failed: query.failed ?? false });
    return { id, address, port };
  },

  async settings({ prefix }: { prefix: string }) {
    let view = views.get(prefix);
    if (view === undefined) {
      view = await client.config.view({ prefix, parse, onFailed: () => print({ event: 'settings-failed', prefix }) });
      view.onChange((values) => print({ event: 'settings', prefix, values }));
      views.set(prefix, view);
    }
    return { values: view.get() };
  },

  async lock({ name, ttlMs, waitMs }: { name: string; ttlMs?: number; waitMs?: number }) {
    const lock = await client.lock(name, { ttlMs, waitMs });
    locks.set(name, lock);
    lock.lost.addEventListener('abort', () => locks.get(name) === lock && print({ event: 'lock-lost', name }));
    return { fence: lock.fence };
  },

  unlock: ({ name }: { name: string }) => take(locks, name).unlock(),

  async close() {
    await Promise.all([...sessions.values()].map((session) => session.close()));
    for (const channel of channels.values()) channel.close();
    client.close();
  },
});
