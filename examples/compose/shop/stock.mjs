import { createServer } from 'node:http';

const server = createServer((_, response) => response.end('7 in stock\n')).listen(8080);

process.on('SIGTERM', () => server.close());
