import { createServer } from 'node:http';
import { status } from '@grpc/grpc-js';
import { expect, it } from 'vitest';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { TracedCall } from '../../../src/cli/calls/traced-call.ts';
import { IdentityFiles } from '../../../src/client/mutual-tls/identity-files.ts';
import { MutualTls } from '../../../src/client/mutual-tls/mutual-tls.ts';
import { must } from '../../../src/base/assert.ts';
import { certificateOf, IdentityDirectory, idOf, nameOf, newRoot } from '../../kit/support/client/identities.ts';
import { TestRelay } from '../../kit/support/client/ruled-service.ts';
import { createServer as createHttp2Server, type ServerHttp2Stream } from 'node:http2';
import { listen } from '../../kit/fixtures/servers.ts';

const root = await newRoot('root');

/** Traces a call from shop to an instance of web that rejects it. */
async function trace(protocol: string, service: string, state: 'valid' | 'expired') {
  const rejection = { ':status': 200, 'grpc-status': status.PERMISSION_DENIED, 'grpc-message': 'not%20listed' };
  const server =
    protocol === 'grpc'
      ? createHttp2Server().on('stream', (stream: ServerHttp2Stream) => stream.respond(rejection, { endStream: true }))
      : createServer((_, response) =>
          response.writeHead(403, { 'rollcall-rejected': 'not-listed' }).end('not listed\n'),
        );
  const { port } = await TestRelay.start(await listen(server), await certificateOf(root, 'web'), root);
  const clock = new SystemClock();
  const { paths } = new IdentityDirectory().write(await certificateOf(root, 'shop', state), root);
  const files = new IdentityFiles({ paths, clock, warn: () => undefined });
  files.close();
  const tls = new MutualTls(
    service,
    { identity: idOf(service), serverName: nameOf(service) },
    must(files.current, 'set'),
  );
  const endpoint = { id: 'one', address: '127.0.0.1', port, protocol, name: '', weight: 1, zone: '', version: '' };
  const options = { clock, namespace: 'default', service, path: '/', timeoutMs: 20_000 };
  const call = new TracedCall({ ...endpoint, ...tls.pickFields }, options);
  const error: unknown = await call.run().catch((thrown: unknown) => thrown);
  return { error, tlsStep: call.steps.find(({ step }) => step === 'tls')?.text };
}

it.each(['http', 'grpc'])('shows both identities, a rejection over %s, and the next step', async (protocol) => {
  const { error, tlsStep } = await trace(protocol, 'web', 'valid');
  expect(tlsStep).toContain(`${idOf('shop')} calls ${idOf('web')}`);
  expect(String(error)).toContain('it rejects this caller: not listed');
  expect(JSON.stringify(error)).toContain(`rollcall callers web --allow ${idOf('shop')}`);
});

it('names a wrong server identity, and an expired certificate of the caller', async () => {
  expect((await trace('http', 'pay', 'valid')).tlsStep).toContain(`it presents ${idOf('web')}, but pay has`);
  expect((await trace('http', 'web', 'expired')).tlsStep).toContain(`the certificate of ${idOf('shop')} expired`);
});
