// gRPC's own xDS clients, with the bootstrap file of examples/mesh.
import { EventEmitter, on } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { must } from '../../../../src/base/assert.ts';
import { readText, root } from '../../project/project.ts';
import type { Outcome } from '../rig/arrivals.ts';
import { Relay } from '../rig/relay.ts';
import { adapt, type CallerContext, type CallerKind, callerOf, domainOf, firstMissing } from './caller.ts';
import { DriverProcess } from './driver-process.ts';
import { nodeDriver } from './node-driver.ts';

/** These clients take one address, so a load balancer leads to all members, as the manual advises. */
async function bootstrap({ members, name, target, workspace }: CallerContext): Promise<NodeJS.ProcessEnv> {
  let turn = 0;
  const balancer = await Relay.to(() => {
    const running = members.all.filter(({ id }) => members.cluster.isRunning(id));
    return must(running[turn++ % running.length] ?? members.all[0], 'a member').relays.callers.client.port;
  });
  await balancer.listen();
  workspace.onClose(() => balancer.close());
  const text = adapt(
    readText('examples/mesh/bootstrap.json'),
    [/checkout/, name],
    [/\b7400\b/, `${balancer.port}`],
    [/"zone": ""/, `"zone": "${target.zone ?? ''}"`],
  );
  return { GRPC_XDS_BOOTSTRAP: workspace.write('bootstrap.json', text) };
}

const node: CallerKind = {
  name: 'xds-node',
  groups: ['proxyless', 'node-only'],
  async start(context) {
    const command = [...(await nodeDriver('xds-node')), `xds:///${domainOf(context.target)}`];
    const driver = new DriverProcess(context.workspace.spawn(command, await bootstrap(context)));
    await driver.result('connect', {});
    return callerOf(context, async (request) => {
      await driver.result('call', request);
    });
  },
};

/** Several times the deadline of the examples' calls. */
const silenceMsMax = 120_000;

/** An unchanged example. It calls at its own pace, one call at a time, and prints a line for each. */
function example(language: string, command: readonly string[], built: string): CallerKind {
  return {
    name: `xds-${language}`,
    groups: ['proxyless', 'self-paced'],
    missing: () => firstMissing(built),
    async start(context) {
      const queue = context.arrivals.collect(`grpc-${language}`);
      const child = context.workspace.spawn(
        [...command, `xds:///${domainOf(context.target)}`],
        await bootstrap(context),
      );
      const outcomes = new EventEmitter();
      const exited = new AbortController();
      child.on('close', () => exited.abort());
      // A caller that hangs must fail the scenario instead of blocking it.
      const silence = setTimeout(() => exited.abort(), silenceMsMax).unref();
      createInterface(child.stdout).on('line', (line) => {
        silence.refresh();
        // The next call may already have arrived.
        const served = queue.findIndex(({ isServed }) => isServed);
        const isSuccess = line === 'SERVING';
        const arrivals = queue.splice(0, served < 0 ? queue.length : served + Number(isSuccess));
        outcomes.emit('call', { arrivals, error: isSuccess ? undefined : line } satisfies Outcome);
      });
      return {
        async *calls() {
          // Calls that have arrived but are not reported yet, and one in flight, began too early.
          let early = queue.length + 1;
          for await (const [outcome] of on(outcomes, 'call', { signal: exited.signal })) {
            if (early-- <= 0) yield outcome as Outcome;
          }
        },
      };
    },
  };
}

const python = join(root, 'clients/python/.venv/bin/python');
const go = join(root, 'examples/mesh/go/build/caller');
const java = join(root, 'examples/mesh/java/target');
const cheapJvm = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC'];

/** The commands of the examples, which take a target. */
export const proxylessExamples = {
  python: [python, join(root, 'examples/mesh/caller.py')],
  go: [go],
  java: ['java', ...cheapJvm, '-cp', `${java}/classes:${java}/dependency/*`, 'Caller'],
} as const;

export const proxylessCallers: readonly CallerKind[] = [
  node,
  example('python', proxylessExamples.python, python),
  example('go', proxylessExamples.go, go),
  example('java', proxylessExamples.java, java),
];
