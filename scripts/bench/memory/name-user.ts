import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { type ClientHttp2Session, connect } from 'node:http2';
import { text } from 'node:stream/consumers';
import { WireWriter } from '../../../src/base/encoding/wire-writer.ts';
import type { RollcallClient } from '../../../src/client/client.ts';
import { typeUrls } from '../../../src/frontends/xds/messages.ts';
import { newInstance } from './churn.ts';
import type { MeasuredMember } from './measured-member.ts';

const timeoutMs = 30_000;
const xdsPath = '/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources';

/** Uses a name once for everything that a client can name, and leaves nothing registered. */
export class NameUser {
  readonly #client: RollcallClient;
  readonly #web: string;
  readonly #dns = new Resolver();
  readonly #xds: ClientHttp2Session;

  constructor({ client, plan }: MeasuredMember) {
    this.#client = client;
    this.#web = `http://127.0.0.1:${plan.web}/v1`;
    this.#dns.setServers([`127.0.0.1:${plan.dns}`]);
    this.#xds = connect(`http://127.0.0.1:${plan.client}`);
  }

  async use(name: string): Promise<void> {
    const client = this.#client;
    // This one expires. Its size fills the history early.
    await client.register({ instance: { namespace: name, ...newInstance(name, 7_500) }, lifetime: { ttlMs: 3_000 } });
    const session = client.openSession({ ttlMs: timeoutMs });
    try {
      await session.register(newInstance(name, 10));
      await this.#read(name);
      await client.drain(name, { selector: { zone: name }, ttlMs: timeoutMs, force: true });
      await client.undrain(name, { selector: { zone: name } });
    } finally {
      await session.close();
    }
    await (await client.lock(name)).unlock();
    await this.#useConsul(name);
  }

  close(): void {
    this.#xds.destroy();
  }

  async #read(service: string): Promise<void> {
    await this.#client.resolve(service, { caller: service });
    await this.#dns.resolveSrv(`${service}.service.consul`);
    const watch = this.#client.watch({ service })[Symbol.asyncIterator]();
    await watch.next();
    await watch.return?.();
    const message = new WireWriter().string(3, `${service}@grpc`).string(4, typeUrls.endpoint).finish();
    const stream = this.#xds.request({ ':method': 'POST', ':path': xdsPath, 'content-type': 'application/grpc' });
    stream.write(Buffer.concat([Buffer.of(0, 0, 0, 0, message.length), message]));
    await once(stream, 'data', { signal: AbortSignal.timeout(timeoutMs) }).finally(() => stream.end().resume());
  }

  async #useConsul(name: string): Promise<void> {
    const service = `consul-${name}`;
    const check = { TTL: '60s', Status: 'passing' };
    await this.#consul('PUT', 'agent/service/register', { Name: service, Port: 1, Tags: [name], Check: check });
    await this.#consul('GET', `health/service/${service}?passing`);
    await this.#consul('GET', `catalog/services?ns=${name}`);
    await this.#consul('PUT', `agent/service/deregister/${service}`);
    const session = await this.#consul('PUT', 'session/create', { Name: name, TTL: '60s', Behavior: 'delete' });
    const { ID: id } = JSON.parse(session) as { ID: string };
    const keys = ['a', 'b', 'c'].map((key) => ({ KV: { Verb: 'lock', Key: `${name}/${key}`, Session: id } }));
    await this.#consul('PUT', 'txn', keys);
    await this.#consul('GET', `kv/${name}?recurse`);
    await this.#consul('PUT', `session/destroy/${id}`);
  }

  async #consul(method: string, path: string, body?: unknown): Promise<string> {
    const sent = request(`${this.#web}/${path}`, { method, signal: AbortSignal.timeout(timeoutMs) });
    const [response] = (await once(sent.end(JSON.stringify(body)), 'response')) as [IncomingMessage];
    const content = await text(response);
    if (response.statusCode !== 200) throw new Error(`${method} ${path}: ${response.statusCode} ${content}`);
    return content;
  }
}
