// Follows deploy.md on the clusters that release-pages.test.ts has started.
import { dirname } from 'node:path';
import { expect } from 'vitest';
import { eventually } from '../../kit/fixtures/waiting.ts';
import { blockStarting } from '../../kit/support/docs/page-blocks.ts';
import { startEngine } from './docker-engine.ts';
import { quoted, type Sandbox } from './sandbox.ts';

/** A cluster whose folder from `rollcall init` is in the sandbox's directory. */
interface Cluster {
  readonly sandbox: Sandbox;
  readonly executable: string;
}

const dockerHost = '10.0.0.7';

/** The tests run as root already. */
const block = (start: string): string => blockStarting('docs/guides/deploy.md', start).replaceAll('sudo ', '');
const saving = (start: string, file: string): string => `printf %s ${quoted(block(start))} > ${file}\n`;

/** Begins a script that has the command and the operator's credentials. */
const asOperator = ({ executable }: Cluster): string =>
  `PATH=${dirname(executable)}:$PATH; set -a; . rollcall-cluster/clients/operator/client.env; set +a\n`;

/** @param run Runs a script in the root directory of the machine `a`, at 10.0.0.1. */
export async function deployWithSystemd(cluster: Cluster, run: (script: string) => Promise<string>): Promise<void> {
  await cluster.sandbox.outputOf(`${asOperator(cluster)}${block('rollcall certs')}
    cp -r credentials a/
    [ -x a/usr/bin/node ] || cp --remove-destination ${process.execPath} a/usr/local/bin/node`);
  await run(saving('import ', 'web.mjs') + saving('[Unit]', 'web.service') + block('sudo useradd'));
  await expectServesUntilStopped(cluster, `${asOperator(cluster)}rollcall`, ['10.0.0.1'], async () => {
    expect(await run('systemctl stop web; systemctl show --value --property Result web')).toBe('success\n');
  });
}

export async function deployWithDocker(cluster: Cluster): Promise<void> {
  const { sandbox } = cluster;
  const docker = await buildImage(cluster);
  await sandbox.outputOf(docker + asOperator(cluster) + block('rollcall certs') + block('sudo chown'));
  await expectServesUntilStopped(cluster, `${asOperator(cluster)}rollcall`, [dockerHost], async () => {
    expect(await sandbox.outputOf(`${docker}docker stop web; docker wait web`)).toBe('web\n0\n');
  });
}

/** @param images What `addNode` has returned for node 1. Only that node gets the image, which saves time and memory. */
export async function deployWithKubernetes(cluster: Cluster, images: string): Promise<void> {
  const { sandbox } = cluster;
  await sandbox.slowOutputOf(`${await buildImage(cluster)}docker save web:1.4.0 | ${images} import -`);
  // The sandbox forwards no port, so a member's pod creates the role.
  const [permissions = ''] = / --allow .*/.exec(block('rollcall certs')) ?? [];
  await sandbox.outputOf(`${asOperator(cluster)}${block('rollcall certs').replace(permissions, '')}
    kubectl exec rollcall-b-0 -- rollcall role set web --for cert:web${permissions}
    ${saving('apiVersion', 'web.yaml')}
    kubectl cordon --selector 'kubernetes.io/hostname!=node-1'`);
  expect(await sandbox.outputOf(block('kubectl create'))).toContain('successfully rolled out');
  const pods = await sandbox.outputOf(`kubectl get pods -l app=web --output 'jsonpath={.items[*].status.podIP}'`);
  await expectServesUntilStopped(cluster, 'kubectl exec rollcall-b-0 -- rollcall', pods.split(' '), () =>
    sandbox.outputOf('kubectl scale deployment/web --replicas 0'),
  );
}

/** Resolves like `startEngine`. The sandbox reaches no registry, so this machine's Node.js stands for the base image. */
async function buildImage({ executable, sandbox }: Cluster): Promise<string> {
  const docker = await startEngine(sandbox, 'web', dockerHost);
  const [, base] = block('FROM ').split(/\s/);
  const node = process.execPath;
  await sandbox.outputOf(`${docker}
    tar -chf - /etc/ld.so.cache ${node} $({ ldd ${node}; ldd ${executable}; } | grep -o '/[^ ]*' | sort -u) |
      docker import --change 'ENV PATH=/usr/local/bin:${dirname(node)}' - ${base}`);
  await sandbox.outputOf(`${docker}export DOCKER_BUILDKIT=0
    mkdir image
    cd image
    cp ${executable} .
    ${saving('import ', 'web.mjs')}${saving('FROM ', 'Dockerfile')}${block('docker build')}`);
  return docker;
}

/** @param rollcall The command, with access to the cluster. */
async function expectServesUntilStopped(
  { sandbox }: Cluster,
  rollcall: string,
  addresses: readonly string[],
  stop: () => Promise<unknown>,
): Promise<void> {
  const expectForEach = (command: string, pattern: RegExp): Promise<void> =>
    eventually(async () => {
      const output = await sandbox.outputOf(`${rollcall} ${command}`);
      expect([output, output.match(pattern)?.length]).toEqual([output, addresses.length]);
    }, 60_000);

  await expectForEach('explain web', / yes +up .* ago by /g);
  const resolved = (await sandbox.outputOf(`${rollcall} resolve web`)).trim().split('\n');
  expect(new Set(resolved)).toEqual(new Set(addresses.map((address) => `${address}:8080`)));
  for (const target of resolved) expect(await sandbox.outputOf(`curl --silent http://${target}/`)).toBe('hello\n');

  await stop();
  // An instance whose `run` gets no SIGTERM would expire instead.
  await expectForEach('history web', /^.*\bderegistered\b/gm);
}
