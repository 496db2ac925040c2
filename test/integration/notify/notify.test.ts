import { readFileSync } from 'node:fs';
import { text } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { jsonDocuments } from '../../../src/cli/output/json-documents.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { closedPort } from '../../kit/fixtures/free-ports.ts';
import { serveHttp } from '../../kit/fixtures/servers.ts';
import { readText } from '../../kit/project/project.ts';

/** Records the bodies that it accepts. The first `rejections` get 429. */
async function receiver(rejections = 0) {
  const got: { url: string; authorization: string; body: string }[] = [];
  const port = await serveHttp((request, response) => {
    const { headers, url = '' } = request;
    void text(request).then((body) => {
      if (url.includes('gone')) return response.writeHead(404).end(url);
      if (rejections-- > 0) return response.writeHead(429, { 'retry-after': '20' }).end();
      got.push({ url, body, authorization: headers.authorization ?? '' });
      return response.end('ok');
    });
  });
  return { got, host: `127.0.0.1:${port}`, url: `http://127.0.0.1:${port}` };
}

it('tells each target of an outage once, through a restart, and honours a silence', async () => {
  const cluster = await startCluster();
  const { clock, scratch } = cluster;
  const [slack, alertmanager] = [await receiver(1), await receiver()];
  const file = scratch.write('slack.txt', `\ufeff${slack.url}/services/SECRET\r\n`);
  const targets = `--slack ${slack.url}/gone/SECRET --slack ${file} --alertmanager http://me:p%40ss@${alertmanager.host}/am/`;
  const start = () => cluster.startCli(`notify ${targets} --name prod --wait 5s --interval 10s --state ${file}.state`);
  const web = 'register web --id a --endpoint main=http://127.0.0.1:80';
  await cluster.must(`${web} --ttl 5s`);
  await cluster.must('config set web/pool 0');
  const first = start();
  await clock.advanceUntil(() => slack.got.length > 0);
  expect((JSON.parse(slack.got[0]?.body ?? '') as { text: string }).text).toMatch(
    /^Rollcall prod: 1 problem new\n\ncritical: web has no healthy instance.*\nchange: setting web\/pool changed/s,
  );
  expect(alertmanager.got[0]).toMatchObject({ url: '/am/api/v2/alerts', authorization: `Basic ${btoa('me:p@ss')}` });
  expect(JSON.parse(alertmanager.got[0]?.body ?? '')).toMatchObject([
    { labels: { cluster: 'prod', namespace: 'default', service: 'web', severity: 'critical' } },
  ]);
  first.interrupt();
  const { exitCode, stderr } = await first.result;
  expect([exitCode, stderr]).toEqual([0, expect.stringContaining('slack 1: it responds with 404')]);
  expect(stderr).toContain('slack 2: it responds with 429; it limits the rate of messages; next attempt in 20 s');
  expect(stderr).not.toMatch(/SECRET|p%40ss/);

  const second = start();
  expect(await cluster.must('problems web --silence 1h --reason known')).toContain('covers 1 whole problem');
  expect((await cluster.cli('problems')).stdout).toMatch(/silenced for \w+ by anonymous: known/);
  await clock.advanceUntil(() => alertmanager.got.at(-1)?.body.includes('"state":"silenced"'));
  expect(slack.got).toHaveLength(1);
  await cluster.must('problems web --unsilence');
  await clock.advanceUntil(() => slack.got.length === 2);
  await cluster.must(`${web} --persistent`);
  await clock.advanceUntil(() => slack.got.length === 3);
  expect(slack.got[2]?.body).toContain('resolved: web has no healthy instance');
  second.interrupt();
  await second.exitCode;
});

it('tests each target, and names those that fail', async () => {
  const cluster = await startCluster();
  const out = cluster.scratch.write('out.json', '');
  const dead = `http://127.0.0.1:${await closedPort()}/SECRET`;
  const args = ['notify', '--test', '--service', 'wbe', '--alertmanager', dead, '--', 'sh', '-c', 'cat > "$0"', out];
  const { exitCode, stderr } = await cluster.cli(args);
  expect([exitCode, ...stderr.trim().split('\n')]).toEqual([
    1,
    'warning: no service that you may read matches default/wbe',
    'members: the list can be read',
    'alertmanager: it cannot be reached (ECONNREFUSED); check its URL and the network',
    'command: sent',
  ]);
  const document = jsonDocuments['rollcall.notification.v1'].parse(JSON.parse(readFileSync(out, 'utf8')));
  expect(document.problems).toMatchObject([{ kind: 'test', state: 'new' }]);
});

it('runs the commands of its page, each notifier as a test', async () => {
  const cluster = await startCluster();
  const slack = await receiver();
  const file = cluster.scratch.write('url.txt', slack.url);
  await cluster.must('register web --id a --endpoint main=http://127.0.0.1:80 --persistent');
  const lines = readText('docs/operating/notifications.md').match(/^rollcall .*/gm) ?? [];
  for (const line of lines) {
    const words = Array.from(line.matchAll(/'([^']*)'|\S+/g), ([word, quoted]) => quoted ?? word).slice(1);
    const args = words.map((word) => (word.endsWith('url.txt') ? file : word === './page.sh' ? 'true' : word));
    await cluster.must(args[0] === 'notify' ? args.toSpliced(1, 0, '--test') : args);
  }
  expect([lines.length, slack.got.length]).toEqual([9, 3]);
});

it('rejects bad input, and repeats no URL', async () => {
  const cluster = await startCluster();
  for (const [command, message] of Object.entries({
    notify: 'the target is missing',
    'notify --slack hooks.example/SECRET': '--slack is neither a URL nor a file',
    'notify --alertmanager http://[SECRET': '--alertmanager has no valid URL',
    'notify --repeat 1m -- true': '--repeat is shorter than --interval',
    'notify --service a*b -- true': 'service',
    'problems web --silence 1h': 'needs a reason',
    'problems --silence 1h --reason r': 'the subject of the silence is missing',
    'problems web --zone z --silence 1h --reason r': 'only one subject',
    'problems --kind nothing --silence 1h --reason r': 'no kind of problem',
    'problems -n shop --zone z --silence 1h --reason r': 'would cover all namespaces',
    'problems --zone z': '--zone describes a silence',
  })) {
    const { exitCode, stderr } = await cluster.cli(command);
    expect([command, exitCode, stderr]).toEqual([command, 2, expect.stringContaining(message)]);
    expect(stderr).not.toContain('SECRET');
  }
  expect((await cluster.cli('problems web --unsilence')).exitCode).toBe(3);
});
