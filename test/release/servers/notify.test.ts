// Counts the messages that people get from `rollcall notify`, through a real Alertmanager and by Slack's rules.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { startCluster, type TestCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { freePorts } from '../../kit/fixtures/free-ports.ts';
import { serveHttp } from '../../kit/fixtures/servers.ts';
import { eventually, sleep, until } from '../../kit/fixtures/waiting.ts';
import { RollcallProcess } from '../../kit/support/cli/rollcall-process.ts';

interface Webhook {
  readonly status: string;
  readonly alerts: readonly { readonly status: string; readonly labels: Readonly<Record<string, string>> }[];
}

const services = Array.from({ length: 50 }, (_, i) => `service-${i}`);
/** Longer than all timers on the way of a message together. */
const quietMs = 30_000;

/** An incoming webhook, as Slack documents it. */
async function startSlack() {
  const [messages, rejections]: [string[], number[]] = [[], []];
  let lastMs = -Infinity;
  const port = await serveHttp((request, response) => {
    void text(request).then((body) => {
      const { text: message } = JSON.parse(body) as { text?: string };
      const status = !message ? 400 : performance.now() - lastMs < 1_000 ? 429 : 200;
      if (!message || status !== 200) {
        rejections.push(status);
        return response.writeHead(status, { 'retry-after': '1' }).end(message ? 'rate_limited' : 'no_text');
      }
      lastMs = performance.now();
      messages.push(message.slice(0, 40_000));
      return response.end('ok');
    });
  });
  return { messages, rejections, url: `http://127.0.0.1:${port}/services/T0/B0/secret` };
}

async function startAlertmanager({ scratch }: TestCluster) {
  const messages: Webhook[] = [];
  const receiver = await serveHttp((request, response) => {
    void text(request).then((body) => response.end(String(messages.push(JSON.parse(body) as Webhook))));
  });
  const config = {
    route: { receiver: 'team', group_by: ['alertname', 'cluster'], group_wait: '5s', group_interval: '5s' },
    receivers: [{ name: 'team', webhook_configs: [{ url: `http://127.0.0.1:${receiver}` }] }],
  };
  const [port] = await freePorts(1);
  const args = [
    `--config.file=${scratch.write('alertmanager.yml', JSON.stringify(config))}`,
    `--storage.path=${scratch.file('alertmanager')}`,
    `--web.listen-address=127.0.0.1:${port}`,
    // Otherwise, it would gossip on all interfaces.
    '--cluster.listen-address=',
  ];
  const server = spawn('prometheus-alertmanager', args, { stdio: 'ignore' });
  cleanUp(() => server.kill('SIGKILL') && once(server, 'exit'));
  const url = `http://127.0.0.1:${port}`;
  await eventually(async () => (await fetch(`${url}/-/ready`)).ok);
  return { messages, url };
}

/** Starts an instance of each service, on a host whose name begins with its zone. The result ends their renewals. */
async function startHost(cluster: TestCluster, host: string, status = 'UP'): Promise<() => void> {
  const post = async (path: string, body: object): Promise<{ leaseId: string }> => {
    const member = cluster.members.find(({ id }) => cluster.isRunning(id));
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
    const response = await fetch(`${cluster.webOf(member?.id)}/api/v1/${path}`, request);
    if (!response.ok) throw new Error(`${path}: ${response.status} ${await response.text()}`);
    return (await response.json()) as { leaseId: string };
  };
  // A stalled member responds with 408, which asks for another attempt.
  const { leaseId } = await eventually(() => post('registry/grant-lease', { ttlMs: 20_000 }));
  const renewals = setInterval(() => void post('registry/renew-lease', { leaseId }).catch(() => undefined), 1_000);
  cleanUp(() => clearInterval(renewals));
  await Promise.all(
    services.map((service, i) => {
      const endpoints = [{ name: 'main', protocol: 'http', address: `${host}.test`, port: 8_000 + i }];
      const instance = {
        service,
        id: host,
        endpoints,
        locality: { zone: host[0] },
        status: `INSTANCE_STATUS_${status}`,
      };
      return eventually(() => post('registry/register', { instance, leaseId }));
    }),
  );
  return () => clearInterval(renewals);
}

it('a dead zone is one message, its end another, and a dead cluster a third', { timeout: 900_000 }, async (context) => {
  if (spawnSync('prometheus-alertmanager', ['--version']).status !== 0) context.skip('needs prometheus-alertmanager');
  const cluster = await startCluster({ size: 3, processes: true });
  const [slack, alertmanager] = [await startSlack(), await startAlertmanager(cluster)];
  const startHosts = (...hosts: string[]) => Promise.all(hosts.map((host) => startHost(cluster, host)));
  const startNotifier = async (): Promise<RollcallProcess> => {
    // The namespace leaves out what the members say about a busy machine, such as stalls.
    const flags = `--name prod --namespace default --wait 5s --interval 5s --state ${cluster.scratch.file('state')}`;
    const targets = ['--slack', slack.url, '--alertmanager', alertmanager.url];
    const started = new RollcallProcess(['notify', ...flags.split(' '), ...targets], cluster.environment);
    await started.says('notifying slack, alertmanager');
    return started;
  };
  const expectTotal = async (count: number): Promise<void> => {
    await until(() => slack.messages.length >= count && alertmanager.messages.length >= count, `message ${count}`);
    await sleep(quietMs);
    expect(slack.messages).toHaveLength(count);
    expect(alertmanager.messages).toHaveLength(count);
  };
  const lastAlerts = (): string[] | undefined =>
    alertmanager.messages
      .at(-1)
      ?.alerts.map(({ labels, status }) => `${status} ${labels['service'] ?? labels['topic']}`)
      .sort();
  const all = (status: string): string[] => services.map((service) => `${status} ${service}`).sort();
  const listed = (title: RegExp) =>
    eventually(async () => expect((await cluster.cli('problems')).stdout).toMatch(title));

  await startHosts('a1', 'a2');
  const zone = await startHosts('b1', 'b2');
  const notifier = await startNotifier();
  for (const kill of zone) kill();
  await expectTotal(1);
  expect(slack.messages[0]).toMatch(/^Rollcall prod: 1 problem new\n\nwarning: zone b: 100 instances/);
  expect(lastAlerts()).toEqual(all('firing'));

  const leader = await cluster.leader();
  await cluster.kill(leader, 'SIGKILL');
  expect(await cluster.leader()).not.toBe(leader);
  cluster.start(leader);
  await cluster.whole();
  await listed(/^warning: zone b: 100 instances/m);
  await expectTotal(1);

  // A new host replaces one of the two, which leaves a problem of the other.
  await startHosts('c1');
  await listed(/^warning: host b\d.test: 50 instances/m);
  await expectTotal(1);

  await notifier.kill();
  await startNotifier();
  await expectTotal(1);

  await startHosts('c2');
  await expectTotal(2);
  expect(slack.messages[1]).toMatch(/^Rollcall prod: 1 problem resolved\n/);
  expect(lastAlerts()).toEqual(all('resolved'));

  // A problem is open when the members die, so that there is something to call resolved by mistake.
  // A third loss would be a crash loop, if it came within five minutes of the first start.
  await startHost(cluster, 'd1', 'DOWN');
  await expectTotal(3);
  await Promise.all(cluster.members.map(({ id }) => cluster.kill(id, 'SIGKILL')));
  await expectTotal(4);
  expect(slack.messages[3]).toMatch(/^Rollcall prod: 1 problem new, 1 not confirmed\n\ncritical: no member responds/);
  expect(slack.messages[3]).not.toMatch(/resolved|no longer/);
  expect(lastAlerts()).toEqual([...all('firing'), 'firing unreadable']);
  expect(slack.rejections).toEqual([]);
});
