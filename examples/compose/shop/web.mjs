import { createServer } from 'node:http';

const { STOCK_URL, VERSION } = process.env;

async function respond(request, response) {
  if (request.url === '/healthz') return response.end();
  try {
    const stock = await fetch(STOCK_URL, { method: request.method, signal: AbortSignal.timeout(10_000) });
    response.statusCode = stock.status;
    response.end(`web ${VERSION}: ${await stock.text()}`);
  } catch (error) {
    response.writeHead(502).end(`web ${VERSION}: ${error.message}\n`);
  }
}

const server = createServer((request, response) => void respond(request, response)).listen(8080);

process.on('SIGTERM', () => server.close());
