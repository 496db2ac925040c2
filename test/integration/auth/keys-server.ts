import { once } from 'node:events';
import type { RequestListener } from 'node:http';
import { createServer } from 'node:https';
import { issue, createCa } from '../../../src/server/tls/certificate-authority.ts';
import { listen } from '../../kit/fixtures/servers.ts';

/** A JWKS server on 127.0.0.1, with its own CA. */
export interface KeysServer {
  readonly url: string;
  /** The CA certificate as PEM. */
  readonly authority: string;
  answer: RequestListener;
  close(): Promise<void>;
}

export async function keysServer(respond: RequestListener): Promise<KeysServer> {
  const nowMs = Date.now();
  const authority = await createCa('keys', nowMs);
  const names = { name: 'keys', uri: 'https://issuer.example', hosts: ['127.0.0.1'], nowMs };
  const { certificate, key } = await issue(authority, names);
  const server = createServer({ cert: certificate, key }, (request, response) => started.answer(request, response));
  const started: KeysServer = {
    url: `https://127.0.0.1:${await listen(server)}/openid/v1/jwks`,
    authority: authority.certificate,
    answer: respond,
    close: async () => {
      if (!server.listening) return;
      server.close();
      server.closeAllConnections();
      await once(server, 'close');
    },
  };
  return started;
}
