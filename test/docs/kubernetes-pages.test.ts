// Follows docs/operating/kubernetes.md with kubectl, a real API server and its controllers. There is no node, so the
// pods exist but never start.
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Scratch } from '../cli/rollcall-process.ts';
import { freePorts } from '../kit/processes/free-ports.ts';
import { launcher } from '../kit/processes/process-cluster.ts';
import { readText } from '../kit/project/project.ts';
import { blocksOf, commandsOf } from './page-blocks.ts';
import { isInstalled, TerminalCommand } from './terminal.ts';

const page = 'docs/operating/kubernetes.md';
const manifest = 'cluster-configs/kubernetes.yaml';
const names = ['rollcall-a', 'rollcall-b', 'rollcall-c'];
const programs = ['etcd', 'kube-apiserver', 'kube-controller-manager', 'kubectl'];
const patiently = { timeout: 90_000, interval: 500 };

interface Item {
  readonly metadata: { readonly name: string; readonly uid: string };
  readonly data: Readonly<Record<string, string>>;
  readonly spec: { readonly containers: readonly { readonly image: string }[] };
}

/** A folder in which `kubectl` calls servers of this test, and no others. */
class Workplace {
  readonly scratch = new Scratch();
  readonly #env = {
    PATH: `${this.scratch.path}:${process.env['PATH']}`,
    HOME: this.scratch.path,
    KUBECONFIG: this.scratch.file('kubeconfig'),
  };

  constructor() {
    onTestFinished(() => this.scratch.remove());
    symlinkSync(launcher, this.scratch.file('rollcall'));
    mkdirSync(this.scratch.file('cluster-configs'));
  }

  write(file: string, text: string): void {
    writeFileSync(this.scratch.file(file), text);
  }

  start(script: string): TerminalCommand {
    const command = new TerminalCommand(script, this.scratch.path, this.#env);
    // The API server takes seconds to stop in order, and nothing of it is kept.
    onTestFinished(async () => void (await command.interrupt('SIGKILL')));
    return command;
  }

  outputOf(script: string, exitCode = 0): Promise<string> {
    return this.start(`set -e\n${script}`).outputAtEnd(exitCode);
  }

  async list(kind: string): Promise<readonly Item[]> {
    return (JSON.parse(await this.outputOf(`kubectl get ${kind} --output json`)) as { items: Item[] }).items;
  }
}

async function startServers(place: Workplace): Promise<void> {
  const [port, client, peer] = await freePorts(3);
  const [store, peers, token] = [`http://127.0.0.1:${client}`, `http://127.0.0.1:${peer}`, randomUUID()];
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  place.write('accounts.key', String(privateKey.export({ type: 'sec1', format: 'pem' })));
  place.write('tokens.csv', `${token},operator,1,system:masters\n`);
  const cluster = { server: `https://127.0.0.1:${port}`, 'certificate-authority': 'certificates/apiserver.crt' };
  const config = {
    clusters: [{ name: 'test', cluster }],
    users: [{ name: 'test', user: { token } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
    'current-context': 'test',
  };
  place.write('kubeconfig', JSON.stringify(config));
  place.start(`exec etcd --listen-client-urls ${store} --advertise-client-urls ${store} --listen-peer-urls ${peers}`);
  const options = [
    `--etcd-servers ${store} --bind-address 127.0.0.1 --secure-port ${port} --cert-dir certificates`,
    // Otherwise it publishes another address of the machine.
    '--advertise-address 127.0.0.1 --endpoint-reconciler-type none',
    '--token-auth-file tokens.csv --service-cluster-ip-range 10.96.0.0/24',
    '--service-account-issuer test --service-account-key-file accounts.key',
    '--service-account-signing-key-file accounts.key',
  ];
  const server = place.start(`exec kube-apiserver ${options.join(' ')}`);
  await vi.waitFor(async () => {
    const ready = place.start('kubectl get --raw /readyz && kubectl get namespace default');
    expect(await ready.exitCode(), `${ready.output}${server.output}`).toBe(0);
  }, patiently);
  const controllers = '--controllers statefulset,serviceaccount --leader-elect=false --secure-port 0';
  place.start(`exec kube-controller-manager --kubeconfig kubeconfig ${controllers}`);
}

function podsOf(place: Workplace): Promise<readonly Item[]> {
  return vi.waitFor(async () => {
    const pods = await place.list('pods');
    expect(pods.map(({ metadata }) => metadata.name)).toEqual(names.map((name) => `${name}-0`));
    return pods;
  }, patiently);
}

/** Each Secret has the files of its own member, by the names that the configuration reads. */
async function expectSecrets(place: Workplace): Promise<void> {
  const files = (readText(manifest).match(/\/run\/secrets\/rollcall\/[\w.-]+/g) ?? []).map((path) => basename(path));
  const dataOf = (name: string) =>
    Object.fromEntries(files.map((file) => [file, btoa(place.scratch.read(`rollcall-cluster/${name}-0/${file}`))]));
  const secrets = (await place.list('secrets')).map(({ metadata, data }) => [metadata.name, data]);
  expect(secrets).toEqual(names.map((name) => [name, dataOf(name)]));
}

it(`${page} works as far as it can without a node`, async (context) => {
  if (!programs.every(isInstalled)) context.skip(`needs ${programs.join(', ')}`);
  const blocks = blocksOf(readText(page)).filter(({ language }) => language === '');
  const [init = '', secrets = '', start = '', update = '', ...further] = blocks.map(({ text }) => text);
  expect(further).toEqual([]);
  const place = new Workplace();
  const useImage = (name: string) => place.write(manifest, readText(manifest).replace(/image: .*/, `image: ${name}`));
  await startServers(place);

  useImage('rollcall:old');
  await place.outputOf(init + secrets);
  await expectSecrets(place);
  await place.outputOf(`rollcall certs renew\n${secrets}`);
  await expectSecrets(place);

  const [apply = '', exec = ''] = commandsOf(start);
  expect(await place.outputOf(apply)).not.toContain('Warning');
  const before = await podsOf(place);
  expect(await place.outputOf(exec, 1)).toContain('pod rollcall-a-0 does not have a host assigned');

  // No pod becomes ready here, so the loop must stop after the first. The others show that `apply` restarts none.
  useImage('rollcall:new');
  const output = await place.outputOf(update.replace('--timeout=10m', '--timeout=1s'));
  expect(output).toContain('timed out waiting for the condition on pods/rollcall-a-0');
  const after = await podsOf(place);
  expect(after.map(({ metadata }, i) => metadata.uid === before[i]?.metadata.uid)).toEqual([false, true, true]);
  expect(after.map(({ spec }) => spec.containers[0]?.image)).toEqual(['rollcall:new', 'rollcall:old', 'rollcall:old']);
}, 240_000);
