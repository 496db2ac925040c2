// What the tests of Eureka, Nacos, ZooKeeper and etcd share. `.ci/install sync` builds their programs.
import { expect } from 'vitest';
import { parse } from 'yaml';
import { blockStarting } from '../../kit/support/docs/page-blocks.ts';
import type { TerminalCommand } from '../../kit/support/docs/terminal.ts';
import { bridgeAddress } from '../deployment/sandbox.ts';
import type { Calls } from './calls.ts';
import type { Move } from './move.ts';
import { httpServer, rollcallCaller, type Site } from './site.ts';

const target = `${import.meta.dirname}/java/target`;

/** These programs are short-lived, so the flags favour a cheap start. */
const jvm = 'java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData -Xms128m -Duser.home=. -Djava.io.tmpdir=.';

export const java = `${jvm} -cp '${target}/classes:${target}/dependency/*'`;

/** The guide's settings for this registry. */
export function documentedRegistry(name: string): object | undefined {
  const text = blockStarting('docs/guides/sync-registries.md', `registries:\n  ${name}:`);
  return (parse(text) as { registries: Record<string, object> }).registries[name];
}

export function startDocumentedSync(site: Site, name: string, changes: object): Promise<TerminalCommand> {
  return site.startSync({ registries: { [name]: { ...documentedRegistry(name), ...changes } } });
}

/** @param provider Deregisters when the file `deregister` appears. @param server Unless the provider serves itself. */
export function originalOf(site: Site, provider: string, server?: string): Move['startOriginal'] {
  return async () => {
    const programs = server === undefined ? [] : [await site.start(server)];
    programs.push(await site.start(provider, 'provider is ready'));
    return {
      deregister: () => site.sandbox.outputOf('touch deregister'),
      stop: () => Promise.all(programs.map((each) => each.interrupt('SIGKILL'))),
    };
  };
}

/** The move of an HTTP service. */
export function webMove(site: Site, caller: string, provider: string): Move {
  return {
    service: 'web',
    callers: [caller, `${rollcallCaller} web`],
    startOriginal: originalOf(site, provider, httpServer('original', 8_081)),
    moved: httpServer('moved', 8_082),
    registration: "--endpoint main=http://127.0.0.1:8082 --zone a --meta 'a b=<c>' --meta note=café",
  };
}

export function springMove(site: Site, registry: 'eureka' | 'zookeeper'): Move {
  const client = (role: string): string =>
    `${java} registries.SpringClient ${role} --spring.profiles.active=${registry},${role}`;
  return webMove(site, client('call'), client('provide'));
}

/** Dubbo replaces loopback addresses, so its providers use the sandbox's own. */
export function dubboMove(site: Site, registry: string): Move {
  // Dubbo loads its adapters for the frameworks that it finds, and fails with Spring 7.
  const jars = `ls ${target}/dependency/* | grep -vE 'dependency/(spring|jersey|jakarta|tomcat)'`;
  const client = `${jvm} -cp ${target}/classes:$(${jars} | paste -sd:) registries.DubboClient`;
  return {
    service: 'greeter',
    callers: [`${client} call '${registry}'`, `${rollcallCaller} greeter /registries.Greeter/name`],
    startOriginal: originalOf(site, `${client} original '${registry}' ${bridgeAddress} 8081`),
    moved: `${client} moved N/A ${bridgeAddress} 8082`,
    registration: `--endpoint main=tri://${bridgeAddress}:8082 --version 9.0 --meta group=blue --meta version=1.2.0`,
  };
}

/** Kills the registry, expects the status to say so, and starts it again. */
export async function restart(site: Site, server: TerminalCommand, start: () => Promise<unknown>): Promise<void> {
  await server.interrupt('SIGKILL');
  await site.expectStatus(/does not answer|has ended the connection/);
  await start();
}

/** After a move: a registry that forgets its instances in a restart gets the copies again, and `sync remove` ends them. */
export async function expectCopyReturns(
  site: Site,
  calls: Calls,
  sync: { readonly name: string; readonly process: TerminalCommand },
  restartUntilListed: () => Promise<void>,
): Promise<void> {
  await site.start(httpServer('later', 8_083));
  await site.rollcall('register web --id later --persistent --endpoint main=http://127.0.0.1:8083');
  await calls.reach('original', 'later');
  await restartUntilListed();
  await calls.reach('original', 'later');
  await sync.process.interrupt('SIGTERM');
  expect(await site.rollcall(`sync remove ${sync.name} --config sync.yaml`)).toMatch(/^(?:removed 1 copy .*\n){2}$/);
}
