import { createServer } from 'node:http';

const { PORT, STOCK_URL, VERSION } = process.env;

const server = createServer((request, response) => {
  if (request.url === '/healthz') return void response.end();
  fetch(STOCK_URL, { method: request.method, signal: AbortSignal.timeout(10_000) })
    .then(async (stock) => {
      response.statusCode = stock.status;
      response.end(`web ${VERSION}: ${await stock.text()}`);
    })
    .catch((error) => response.writeHead(502).end(`web ${VERSION}: ${String(error)}\n`));
}).listen(PORT);

process.on('SIGTERM', () => server.close());
