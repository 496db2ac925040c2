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

server.listen(Number(PORT), '127.0.0.1');
const id = process.env['ROLLCALL_ID'] ?? `${service}-${PORT}`;
const registration = await client.registerServer(server, { service, id, version });
process.stdout.write(`registered ${service}/${id}\n`);

// Retire before you stop listening. Use `on`, not `once`: a supervisor may repeat the signal.
await new Promise((stop) => process.on('SIGINT', stop).on('SIGTERM', stop));
await registration.retire();
await once(server.close(), 'close');
client.close();
