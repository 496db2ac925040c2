import type { IncomingMessage } from 'node:http';
import { connectionIdOf } from '../../registry/auth/connections.ts';
import { bearerToken, type Credentials } from '../../registry/auth/credentials.ts';
import type { Caller } from '../../registry/api/types.ts';

/**
 * Rejects with UNAUTHENTICATED if neither the connection nor the request has a valid credential.
 *
 * @param token Defaults to the token in the `Authorization` header.
 */
export async function callerOf(
  { headers, socket }: IncomingMessage,
  credentials: Credentials,
  token: string | undefined = bearerToken(headers.authorization),
): Promise<Caller> {
  const origin = `${socket.remoteAddress}:${socket.remotePort}`;
  return { ...credentials.identityOf(connectionIdOf(socket), token, await credentials.verify(token)), origin };
}
