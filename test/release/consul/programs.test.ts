// Programs with their default Consul settings, each on two machines with agents.
import { beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { eventually } from '../../kit/fixtures/waiting.ts';
import type { TerminalCommand } from '../../kit/support/docs/terminal.ts';
import { Datacenter, testedProduct, untilReady } from './datacenter.ts';
import type { Machine } from './machine.ts';

vi.setConfig({ testTimeout: 400_000 });

let datacenter: Datacenter;
let alpha: Machine;
let beta: Machine;

beforeAll(async () => {
  datacenter = await Datacenter.open();
  ({ alpha, beta } = datacenter.machines);
  await datacenter.start(testedProduct);
});

function startProgram(machine: Machine, script: string): TerminalCommand {
  const program = machine.start(script);
  onTestFinished(async () => {
    await program.interrupt('SIGKILL');
  });
  return program;
}

it('RabbitMQ forms one cluster', async () => {
  const environment = `
    export PATH=/opt/rollcall-rabbitmq/erlang/bin:/opt/rollcall-rabbitmq/rabbitmq/bin:$PATH
    export LC_ALL=C.UTF-8 RABBITMQ_LOGS=- RABBITMQ_LOG_BASE=/var/lib/rabbitmq`;
  for (const machine of [alpha, beta]) {
    machine.write('/etc/rabbitmq/enabled_plugins', '[rabbitmq_peer_discovery_consul].');
    // Without any key of the plugin, it sends no heartbeats.
    const settings = ['peer_discovery_backend = consul', 'consul.host = localhost'];
    machine.write('/etc/rabbitmq/rabbitmq.conf', settings.map((line) => `cluster_formation.${line}\n`).join(''));
    const broker = startProgram(machine, `${environment}\nexec rabbitmq-server`);
    await untilReady(broker, () => expect(broker.output).toContain('Server startup complete'));
    await eventually(async () => expect(await beta.dig('rabbitmq.service.consul')).toContain(machine.address));
  }
  const status = await alpha.outputOf(`${environment}\nrabbitmqctl cluster_status --formatter json`);
  const { running_nodes: nodes } = JSON.parse(status) as { running_nodes: string[] };
  expect(nodes.sort()).toEqual(['rabbit@alpha', 'rabbit@beta']);
});

async function startVault(machine: Machine): Promise<TerminalCommand> {
  machine.write('vault.hcl', 'storage "consul" {}\nlistener "tcp" { address = "0.0.0.0:8200", tls_disable = true }\n');
  machine.write('test.hcl', `disable_mlock = true\napi_addr = "http://${machine.address}:8200"\n`);
  const vault = startProgram(machine, 'exec vault server -config vault.hcl -config test.hcl');
  await untilReady(vault, () => machine.http('127.0.0.1:8200', 'GET /v1/sys/seal-status'));
  return vault;
}

it('Vault stores deep paths and any names, and its DNS name follows a failover', async () => {
  const [first] = await Promise.all([startVault(alpha), startVault(beta)]);
  const init = await alpha.http('127.0.0.1:8200', 'PUT /v1/sys/init', { secret_shares: 1, secret_threshold: 1 });
  const { keys, root_token: token } = init.body as { keys: string[]; root_token: string };
  for (const [tag, machine] of Object.entries({ active: alpha, standby: beta })) {
    await machine.http('127.0.0.1:8200', 'PUT /v1/sys/unseal', { key: keys[0] });
    await eventually(async () => expect(await beta.dig(`${tag}.vault.service.consul`)).toEqual([machine.address]));
  }
  const callActive = async (method: string, path: string, body?: object): Promise<unknown> => {
    const found = await beta.dig('active.vault.service.consul');
    expect(found).toHaveLength(1);
    const line = `${method} /v1/${encodeURI(path)}`;
    const response = await beta.http(`${found[0]}:8200`, line, body, { 'X-Vault-Token': token });
    expect(response.status, `${line}: ${JSON.stringify(response.body)}`).toBeLessThan(300);
    return response.body;
  };
  await callActive('POST', 'sys/mounts/one', { type: 'kv' });
  await callActive('POST', 'sys/mounts/two', { type: 'kv-v2' });
  // A new mount of version 2 is unavailable for a moment.
  await eventually(() => callActive('GET', 'two/config'));
  const paths = [
    'one/café',
    'one/Domain Admins',
    'two/data/org/team/prod/eu/app/db/rw',
    `two/data${'/dir'.repeat(20)}`,
  ];
  for (const path of paths) await callActive('POST', path, { data: { path } });

  await first.interrupt('SIGKILL');
  // The check expires long before the session, so there is no active server in between.
  await eventually(async () => expect(await beta.dig('active.vault.service.consul')).toEqual([]));
  await eventually(async () => expect(await beta.dig('active.vault.service.consul')).toEqual([beta.address]));
  await eventually(() => callActive('GET', 'two/config'));
  for (const path of paths) expect(await callActive('GET', path)).toMatchObject({ data: { data: { path } } });
});

it('names at most one primary once the checks of both machines have run', async () => {
  let primary: Machine | undefined;
  const roleOf = (machine: Machine): string => (machine === primary ? 'primary' : 'replica');
  for (const machine of [alpha, beta]) {
    await machine.serve(8008, ({ url }, response) =>
      response.writeHead(url === `/${roleOf(machine)}` ? 200 : 503).end(),
    );
    // Both layouts are common: a tag for each role, or a service for each role.
    for (const [ID, Name, role] of [
      ['pg-primary', 'pg', 'primary'],
      ['pg-replica', 'pg', 'replica'],
      ['db-primary', 'db-primary', 'primary'],
    ]) {
      const Check = { HTTP: `http://${machine.address}:8008/${role}`, Interval: '1s' };
      const { status } = await machine.api('PUT agent/service/register', { ID, Name, Port: 5432, Tags: [role], Check });
      expect(status).toBe(200);
    }
  }
  for (primary of [alpha, beta, undefined, alpha]) {
    const passing = [alpha, beta].flatMap((machine) =>
      (machine === primary ? ['db-primary', 'pg-primary'] : ['pg-replica']).map((id) => `${machine.name} ${id}`),
    );
    await eventually(async () => {
      const { body } = await beta.api(`GET health/state/passing?filter=${encodeURI('ServiceID matches "^(pg|db)"')}`);
      const checks = body as { Node: string; ServiceID: string }[];
      expect(checks.map((check) => `${check.Node} ${check.ServiceID}`).sort()).toEqual(passing);
    });
    const expected = primary === undefined ? [] : [primary.address];
    for (const name of ['primary.pg', 'db-primary']) expect(await beta.dig(`${name}.service.consul`)).toEqual(expected);
    for (const path of ['pg?passing&tag=primary', 'db-primary?passing']) {
      const { body } = await alpha.api(`GET health/service/${path}`);
      expect(body).toMatchObject(expected.map((Address) => ({ Node: { Address } })));
    }
  }
});

it('consul lock stops its command on a machine that is cut off, before another machine starts it', async () => {
  const holder = alpha.start(`exec consul lock job 'echo started; exec sleep 600'`);
  await untilReady(holder, () => expect(holder.output).toContain('started'));
  const waiter = beta.start(`exec consul lock job 'pgrep -fxc "sleep 600"; echo started; exec sleep 600'`);
  await alpha.outputOf('ip link set eth0 down');
  await untilReady(waiter, () => expect(waiter.output).toContain('started'));
  // The machines share one list of processes.
  expect(waiter.output).toBe('0\nstarted\n');
});
