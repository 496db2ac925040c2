import { connect, createServer } from 'node:net';
import { text } from 'node:stream/consumers';
import { claimPath, tryClaim } from '../daemon/net/claims.ts';
import { IdentityError } from '../identity-keeper/identity-directory.ts';

const timeoutMs = 2_000;
const takeOverMs = 250;

/**
 * Keeps the relays of two services from passing callers to one port, where one list would open the other's program.
 *
 * @param target `namespace/service`.
 * @returns A function that ends the claim.
 * @throws IdentityError
 */
export async function claimPort(port: number, target: string): Promise<() => void> {
  const path = claimPath(`relay-${port}`);
  const server = createServer((socket) => socket.on('error', () => undefined).end(target)).unref();
  if (await tryClaim(server, path)) return () => void server.close();
  const owner = await text(connect({ path, signal: AbortSignal.timeout(timeoutMs) })).catch(() => target);
  if (owner !== target) {
    throw new IdentityError(
      `the relay of ${JSON.stringify(owner.slice(0, 200))} already passes its callers to port ${port}`,
      'give this command another port',
    );
  }
  // Another instance of this service has the claim, and may end first, as in a restart.
  const takeOver = setInterval(() => server.listening || void tryClaim(server, path), takeOverMs).unref();
  return () => {
    clearInterval(takeOver);
    server.close();
  };
}
