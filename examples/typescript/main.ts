import { once } from 'node:events';
import { createServer } from 'node:http';
import { RollcallClient } from 'rollcall';

const { ROLLCALL_SERVICE: service = 'web', PORT = '8080', VERSION: version = 'v1', UPSTREAM } = process.env;
const client = RollcallClient.fromEnvironment({ serviceName: service });
const greeting = await client.config.view({ prefix: 'shop/', parse: (values) => values['greeting'] ?? 'hello' });

const server = createServer((_request, response) => {
  response.setHeader('content-type', 'text/plain; charset=utf-8');
  const respond = async () => {
    const upstream = UPSTREAM ? await client.fetch(UPSTREAM, '/') : new Response();
    const body = `${greeting.get()} from ${service} ${version}\n${await upstream.text()}`;
    response.writeHead(upstream.status).end(body);
  };
  respond().catch((error) => response.writeHead(502).end(`${String(error)}\n`));
});

// Listen before you register, and retire before you stop listening.
const endpoint = { name: 'main', protocol: 'http', address: '127.0.0.1', port: Number(PORT) };
await once(server.listen(endpoint.port, endpoint.address), 'listening');
const id = process.env['ROLLCALL_ID'] ?? `${service}-${PORT}`;
const session = client.openSession();
await session.register({ service, id, version, endpoints: [endpoint] });
process.stdout.write(`registered ${service}/${id}\n`);

await Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')]);
await session.retire({ service, id }, { timeoutMs: 10_000 });
await once(server.close(), 'close');
await session.close();
client.close();
