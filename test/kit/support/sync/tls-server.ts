import type { IncomingMessage } from 'node:http';
import { createServer } from 'node:https';
import { memberUri } from '../../../../src/domain/security/certificate-names.ts';
import { createCa, issue } from '../../../../src/server/tls/certificate-authority.ts';
import { listen } from '../../fixtures/servers.ts';

/** Runs a server whose certificate has only this name, until the test ends. It sends a result as JSON, or else 401. */
export async function serveTls(name: string, respond: (request: IncomingMessage) => unknown) {
  const nowMs = Date.now();
  const authority = await createCa('members', nowMs);
  const { certificate: cert, key } = await issue(authority, { name, uri: memberUri('any'), hosts: [name], nowMs });
  const ca = authority.certificate;
  const server = createServer({ ca, cert, key, requestCert: true, rejectUnauthorized: false }, (request, response) => {
    const result = respond(request);
    response.writeHead(result === undefined ? 401 : 200).end(JSON.stringify(result));
  });
  return { ca, cert, key, url: `https://127.0.0.1:${await listen(server)}` };
}
