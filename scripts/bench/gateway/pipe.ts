// A minimal proxy that forwards every request to one port, as a baseline for the gateway.
import { Agent, createServer, request } from 'node:http';

const [from, to] = process.argv.slice(2).map(Number);
const agent = new Agent({ keepAlive: true });
const server = createServer((call, response) => {
  const { headers, method, url } = call;
  const upstream = request({ agent, port: to, path: url, method, headers }, (reply) => {
    response.writeHead(reply.statusCode ?? 502, reply.headers);
    reply.pipe(response);
  });
  call.pipe(upstream);
});
server.listen(from, '127.0.0.1', () => process.stdout.write('"serves"\n'));
