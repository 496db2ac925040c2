import { createServer } from 'node:http';

const server = createServer((_, response) => response.end('7 in stock\n')).listen(process.env.PORT);

process.on('SIGTERM', () => server.close());
