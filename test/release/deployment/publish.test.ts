// publish.sh with a real engine, registry and gh. GitHub's API is a mock.
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { text } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { makeImage } from '../../../scripts/release/archives.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { root } from '../../kit/project/project.ts';
import { isInstalled } from '../../kit/support/docs/terminal.ts';
import { startEngine } from './docker-engine.ts';
import { bridgeAddress, Sandbox } from './sandbox.ts';

const isPossible = ['dockerd', 'docker-registry', 'gh'].every(isInstalled) && Sandbox.isPossible();
// On loopback, `docker manifest` would mix TLS and plaintext.
const address = `${bridgeAddress}:5000`;
const listType = 'application/vnd.docker.distribution.manifest.list.v2+json';

async function startGitHub(socket: string) {
  const state = { release: undefined as object | undefined, files: [] as string[], rejectsUploads: false };
  const respond = (request: IncomingMessage, response: ServerResponse, body: string): void => {
    const { pathname, searchParams } = new URL(request.url ?? '', 'http://api');
    const call = `${request.method} ${pathname.replace('/repos/Acme/Rollcall', '')}`;
    const send = (json: unknown, status = 200) =>
      void response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(json));
    const links = { id: 1, url: 'http://api/release', upload_url: 'http://api/files' };
    if (call === 'GET /releases') return send(state.release ? [state.release] : []);
    if (call === 'POST /graphql') return send({ data: { repository: { ref: { id: 'tag' } } } });
    if (call === 'POST /files' && !state.rejectsUploads) {
      state.files.push(searchParams.get('name') ?? '');
      return send({});
    }
    if (call === 'DELETE /release') {
      state.release = undefined;
      return send({});
    }
    if (!['POST /releases', 'PATCH /release'].includes(call)) return send({ message: call }, 404);
    send((state.release = { ...state.release, ...JSON.parse(body), ...links }));
  };
  const server = createServer((request, response) => {
    // After one upload has failed, gh aborts the others.
    void text(request).then(
      (body) => respond(request, response, body),
      () => {},
    );
  });
  await once(server.listen(socket), 'listening');
  cleanUp(() => void server.close());
  return state;
}

it.skipIf(!isPossible)('publishes the image and all files, also after a failure, and only once', async () => {
  const [scratch, sandbox] = [new Scratch(), await Sandbox.open()];
  cleanUp(() => sandbox.close());
  scratch.write('config.yml', `version: 1\nhttp_unix_socket: ${scratch.file('api')}\n`);
  const github = await startGitHub(scratch.file('api'));
  const docker = await startEngine(sandbox, 'engine');
  const config = {
    version: 0.1,
    storage: { inmemory: {} },
    http: { addr: address, tls: { certificate: 'crt', key: 'key' } },
    // The password is `token`.
    auth: {
      htpasswd: {
        realm: 'test',
        path: scratch.write('users', 'Acme:$2b$04$abcdefghijklmnopqrstuuXW5JZg9aMqUYNJxQVUKvcx/Agx.PPZe'),
      },
    },
  };
  const server = sandbox.start(`
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=test -addext subjectAltName=IP:${bridgeAddress} -keyout key -out crt
    docker-registry serve ${scratch.write('registry.yml', JSON.stringify(config))}`);
  const api = `curl --silent --fail --cacert crt --user Acme:token https://${address}/v2`;
  await sandbox.outputOf(
    `echo '{"insecure-registries": ["${address}"]}' > /run/engine.json; kill -HUP $(cat /run/engine.pid)`,
  );
  await sandbox.untilSucceeds(`${docker}${api}/; docker info | grep ${address}`, server);
  const release = new Scratch();
  const [executable, documents] = [release.write('rollcall-1.2.3.tgz', ''), new Scratch().path];
  const given = { version: '1.2.3', executable, documents, homepage: '', out: release.path, work: scratch.path };
  for (const architecture of ['x64', 'arm64'] as const) makeImage({ ...given, architecture });
  await sandbox.outputOf(`install -D -t scripts/release ${root}/scripts/release/publish.sh
    cp -r ${release.path} release
    cd release
    echo news > notes.md
    sha256sum * > SHA256SUMS`);
  const gh = `GH_HOST=github.localhost GH_CONFIG_DIR=${scratch.path} GH_TOKEN=token GH_NO_UPDATE_NOTIFIER=1 DO_NOT_TRACK=1`;
  const publish = (exitCode: number, tag = 'v1.2.3'): Promise<string> =>
    sandbox
      .start(`${docker}SSL_CERT_FILE=$PWD/crt ${gh} scripts/release/publish.sh ${tag} Acme/Rollcall ${address}`)
      .outputAtEnd(exitCode);

  expect(await publish(1, 'v1.2.4')).toContain('no files of 1.2.4');
  github.rejectsUploads = true;
  expect(await publish(1)).toContain('POST /files');
  github.rejectsUploads = false;
  await publish(0);
  expect(github.release).toMatchObject({ tag_name: 'v1.2.3', body: 'news\n', draft: false, prerelease: false });
  expect(`${github.files.sort().join('\n')}\n`).toBe(await sandbox.outputOf('ls release'));
  const image = await sandbox.outputOf(`${api}/acme/rollcall/manifests/1.2.3 --header 'Accept: ${listType}'`);
  expect(image.match(/(?<="architecture": ")\w+/g)?.sort()).toEqual(['amd64', 'arm64']);
  expect(await publish(1)).toContain('has a release already');
});
