// Follows the guide for laptops beside a shared cluster with TLS and permissions. It runs what is in dist/.
import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { serveHttp } from '../../kit/fixtures/servers.ts';
import { readText } from '../../kit/project/project.ts';
import { blocksOf, stepsOf } from '../../kit/support/docs/page-blocks.ts';
import { Reader } from '../../kit/support/docs/reader.ts';

it('docs/guides/laptop.md works as written', async () => {
  const shared = await startCluster({
    tls: true,
    processes: true,
    configuration: 'auth: { administrators: [cert:example] }',
  });
  for (const service of ['web', 'pay']) {
    const port = await serveHttp((_, response) => response.end(`shared ${service}\n`));
    await shared.must(`register ${service} --id a --persistent --endpoint main=http://127.0.0.1:${port}`);
  }
  const token = await shared.must('token create me');
  await shared.must('role set reader --allow read=* --for token:me');
  await shared.must('role enforce on');

  const page = readText('docs/guides/laptop.md')
    .replaceAll('staging.example.com:7400', shared.servers)
    .replaceAll('$ rollcall dev ', '$& --port 7400 ');
  const reader = await Reader.of(page);
  onTestFinished(() => reader.leave());
  reader.write('ca.crt', readFileSync(shared.tls.ca, 'utf8'));
  reader.write('my.token', token);
  await reader.type({ command: 'set -a; unset ROLLCALL_SERVER; XDG_CONFIG_HOME=$PWD', output: undefined });
  for (const { file, text } of blocksOf(page)) {
    if (file !== undefined) reader.write(file, text);
    else {
      for (const step of stepsOf(text)) {
        if (step.command.startsWith('rollcall dev ')) await reader.stop('rollcall dev ');
        await reader.type(step);
      }
    }
  }

  // What the page says in prose.
  const expectCall = (service: string, body: string): Promise<void> =>
    reader.type({ command: `curl http://127.0.0.1:7404/${service}/`, output: [body] });
  await reader.type({ command: 'until rollcall discover web; do sleep 0.2; done', output: undefined });
  for (let i = 0; i < 5; i++) await expectCall('web', 'my web');
  await expectCall('pay', 'shared pay');
  await reader.type({ command: 'rollcall services', output: ['...resolve to the cluster shared...'] });
  await reader.type({ command: 'rollcall discover pay || true', output: ['...`rollcall resolve pay`...'] });
  await reader.type({ command: 'rollcall --context staging services', output: ['...pay...'] });
  // The same cluster at an address that the login lacks gets no token.
  const other = shared.servers.replace('127.0.0.1', '[::ffff:127.0.0.1]');
  await reader.type({ command: `rollcall remote add other --servers '${other}'`, output: undefined });
  await reader.type({
    command: `until rollcall remote list | grep 'other .*as anonymous'; do sleep 0.2; done`,
    output: undefined,
  });
  // This spelling of 127.0.0.1 stands for another machine, whose loopback addresses mean nothing here.
  const far = await startCluster();
  await far.must('register cart --id a --persistent --endpoint main=http://127.0.0.1:1');
  await far.must('register cart --id b --persistent --endpoint main=http://192.0.2.1:1');
  const farServers = far.servers.replace('127.0.0.1', '[::ffff:7f00:1]');
  await reader.type({ command: `rollcall remote add far --servers '${farServers}'`, output: undefined });
  await reader.type({
    command: 'rollcall fallback cart far && rollcall fallback cart',
    output: ['...', '...1 can be called there; instances at a loopback address are left out...'],
  });
  await far.must('deregister cart --id a');
  await reader.type({ command: 'while rollcall fallback cart | grep loopback; do sleep 0.2; done', output: undefined });
  await reader.stop('rollcall run ');
  await expectCall('web', 'shared web');
  expect((await shared.client().discover({ service: 'web' })).instances).toMatchObject([{ id: 'a' }]);
});
