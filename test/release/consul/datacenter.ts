import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { ClusterFolder } from '../../../src/cli/serve/cluster-folder.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { eventually } from '../../kit/fixtures/waiting.ts';
import { launcher } from '../../kit/processes/launcher.ts';
import type { TerminalCommand } from '../../kit/support/docs/terminal.ts';
import { Sandbox } from '../deployment/sandbox.ts';
import { Machine } from './machine.ts';

export type Product = 'consul' | 'rollcall';
export type Client = 'alpha' | 'beta';

const addresses = { server: '10.0.0.1', alpha: '10.0.0.11', beta: '10.0.0.12' } as const;
type Machines = Readonly<Record<keyof typeof addresses, Machine>>;

const agentCommands: Readonly<Record<Product, string>> = {
  consul: 'consul agent -config-dir /etc/consul.d',
  rollcall: `rollcall agent --members ${addresses.server}:7403 --ca /etc/consul.d/ca.crt --data-dir /var/lib/rollcall-agent`,
};

export const clients: readonly Client[] = ['alpha', 'beta'];
/** `ROLLCALL_REFERENCE=1` runs the programs against Consul, to check what a test expects. */
export const testedProduct: Product = process.env['ROLLCALL_REFERENCE'] === '1' ? 'consul' : 'rollcall';

/** A server and two machines with agents, in a network that leads nowhere else. They end after their test or file. */
export class Datacenter {
  readonly machines: Machines;
  readonly #agents = new Map<Client, TerminalCommand>();

  private constructor(machines: Machines) {
    this.machines = machines;
  }

  static async open(): Promise<Datacenter> {
    const directory = new Scratch().path;
    const sandbox = await Sandbox.open();
    writeFileSync(join(directory, 'rollcall'), `#!/bin/sh\nexec ${process.execPath} ${launcher} "$@"`, { mode: 0o755 });
    const hosts = Object.entries({ localhost: '127.0.0.1', ...addresses }).map(([name, ip]) => `${ip} ${name}\n`);
    const environment = `export PATH=${directory}:$PATH ROLLCALL_SERVER=${addresses.server}:7400 CHECKPOINT_DISABLE=1`;
    const folder = new ClusterFolder(join(directory, 'tls'), Date.now());
    await folder.addAuthorities();
    const files = await folder.addInitialMember({ id: 'server', host: addresses.server, port: 7_400 }, []);
    const pem = (name: string): string => readFileSync(join(files, name), 'utf8');
    const add = async (name: keyof Machines): Promise<Machine> => {
      const onHost = await sandbox.addHost(name, addresses[name]);
      const run = (script: string): TerminalCommand => sandbox.start(onHost(`${environment}\n${script}`));
      const machine = new Machine(name, addresses[name], join(directory, name), run);
      machine.write('/etc/hosts', hosts.join(''));
      machine.write('/etc/resolv.conf', 'nameserver 127.0.0.1\n');
      machine.write('/etc/consul.d/ca.crt', pem('members-ca.crt'));
      machine.write('/etc/consul.d/agent.token', '');
      machine.write('/etc/consul.d/consul.json', {
        data_dir: '/var/lib/consul',
        bind_addr: machine.address,
        retry_join: [addresses.server],
        disable_update_check: true,
        node_meta: name === 'server' ? {} : { rack: `rack-${name}` },
      });
      return machine;
    };
    const machines = { server: await add('server'), alpha: await add('alpha'), beta: await add('beta') };
    for (const name of ['member.crt', 'member.key']) machines.server.write(name, pem(name));
    cleanUp(async () => {
      await sandbox.close();
      for (const machine of Object.values(machines)) machine.close();
    });
    return new Datacenter(machines);
  }

  async start(product: Product): Promise<void> {
    await this.startServer(product);
    await Promise.all(clients.map((name) => this.startAgent(name, product)));
  }

  async startServer(product: Product): Promise<void> {
    const { server } = this.machines;
    const [client, peer, web] = [7400, 7401, 7403].map((port) => `${server.address}:${port}`);
    server.write('member.yaml', {
      memberId: 'server',
      // Agents need TLS, while the tests call in plaintext.
      tls: { certificate: 'member.crt', key: 'member.key', memberCa: '/etc/consul.d/ca.crt' },
      insecure: true,
      dataDirectory: '/var/lib/rollcall',
      initialMembers: [{ id: 'server', client, peer }],
      listen: { client, peer, web, http: '127.0.0.1:7402' },
    });
    const [command, host = ''] =
      product === 'consul'
        ? [`${agentCommands.consul} -server -bootstrap -hcl 'performance { raft_multiplier = 1 }'`, '127.0.0.1:8500']
        : ['rollcall serve --config member.yaml', web];
    await untilReady(server.start(`exec ${command}`), async () => {
      assert.equal((await server.http(host, 'GET /v1/kv/none')).status, 404);
    });
  }

  async startAgent(name: Client, product: Product, command: string = agentCommands[product]): Promise<void> {
    const machine = this.machines[name];
    const agent = machine.start(`exec ${command}`);
    this.#agents.set(name, agent);
    await untilReady(agent, async () => {
      const { body } = await machine.api(`GET health/node/${name}?filter=CheckID==serfHealth`);
      assert.equal((body as { Status: string }[])[0]?.Status, 'passing');
    });
  }

  async stopAgent(name: Client, signal: NodeJS.Signals): Promise<void> {
    await this.#agents.get(name)?.interrupt(signal);
  }
}

/** Waits until the check passes. An error shows the output of the program. */
export async function untilReady(program: TerminalCommand, check: () => unknown): Promise<void> {
  try {
    await eventually(() => (program.isRunning ? check() : undefined));
    expect(program.isRunning).toBe(true);
  } catch (cause) {
    throw new Error(`The program's output ends with:\n${program.output.slice(-3_000)}`, { cause });
  }
}
