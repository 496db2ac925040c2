// Starts the servers of the other registries on their usual ports, and reads them without the sync's code.
import { createRequire } from 'node:module';
import type { TerminalCommand } from '../../kit/support/docs/terminal.ts';
import { quoted } from '../deployment/sandbox.ts';
import { java } from './registries.ts';
import type { Site } from './site.ts';

export const eurekaServer = `${java} registries.EurekaServer --spring.profiles.active=server`;
export const nacosInstances = 'http://127.0.0.1:8848/nacos/v1/ns/instance';

/** Commands that print the instances of a service. */
export const listIn = {
  eureka: (service: string, port: number = 8_761): string =>
    `curl -fsS -H 'accept: application/json' http://127.0.0.1:${port}/eureka/vips/${service}`,
  nacos: (service: string): string => `curl -fsS '${nacosInstances}/list?serviceName=${service}'`,
  zookeeper: (service: string): string => zooKeeperCommand(`client.getChildren('/services/${service}', done)`),
  etcd: (service: string): string =>
    `${etcdCommand('range', { key: `${service}/`, range_end: `${service}0` })} | grep -oP '"key":"\\K[^"]*' | base64 -d`,
};

export function startEureka(site: Site, options: string = ''): Promise<TerminalCommand> {
  return site.start(`${eurekaServer} ${options}`, 'server is ready');
}

export async function startNacos(site: Site): Promise<TerminalCommand> {
  const server = await site.start('env RNACOS_SDK_HOST=127.0.0.1 RNACOS_DATA_DIR=nacos RUST_LOG=warn rnacos', '');
  await site.sandbox.untilSucceeds(listIn.nacos('web'), server);
  return server;
}

export async function startZooKeeper(site: Site): Promise<TerminalCommand> {
  const main = 'org.apache.zookeeper.server.ZooKeeperServerMain';
  const server = await site.start(`${java} -Dzookeeper.admin.enableServer=false ${main} 2181 zookeeper`, '');
  await site.sandbox.untilSucceeds('echo srvr | curl -sm 5 telnet://127.0.0.1:2181 | grep standalone', server);
  return server;
}

export function startEtcd(site: Site, options: string = ''): Promise<TerminalCommand> {
  return site.start(`${import.meta.dirname}/go/build/etcd --data-dir etcd ${options}`, 'serving client traffic');
}

export function etcdCommand(method: 'put' | 'range', fields: Readonly<Record<string, string>>): string {
  const body = Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, btoa(value)]));
  return `curl -fsS -d '${JSON.stringify(body)}' http://127.0.0.1:2379/v3/kv/${method}`;
}

/** @param script Uses `client`, and ends with the callback `done`, which prints its result. */
export function zooKeeperCommand(script: string): string {
  const library = createRequire(import.meta.url).resolve('node-zookeeper-client');
  return `${process.execPath} -e ${quoted(`
    const { ACL, createClient, Id, Permission } = require('${library}');
    const client = createClient('127.0.0.1:2181');
    const done = (error, result) => process.stdout.write(String(error ?? result), () => process.exit(error ? 1 : 0));
    client.connect();
    ${script}`)}`;
}
