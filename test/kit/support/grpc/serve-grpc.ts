import { promisify } from 'node:util';
import { type Server, ServerCredentials } from '@grpc/grpc-js';
import { cleanUp } from '../../fixtures/cleanup.ts';
import { closedPort } from '../../fixtures/free-ports.ts';

/** Like `listen`, for a server of grpc-js. */
export async function serveGrpc(server: Server, port: number = 0): Promise<number> {
  const address = `127.0.0.1:${port || (await closedPort())}`;
  cleanUp(() => server.forceShutdown());
  return promisify(server.bindAsync.bind(server))(address, ServerCredentials.createInsecure());
}
