import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { loadConfig } from '../../../src/server/config/config.ts';
import { niceLimit } from '../../../src/server/threads/thread-priority.ts';

const root = join(import.meta.dirname, '../../..');

interface Service {
  readonly volumes: string[];
  readonly ports: string[];
  readonly cap_add?: string[];
  readonly ulimits?: Readonly<Record<string, string>>;
  readonly cpu_shares?: number;
}

describe('cluster-configs/compose.yaml', () => {
  const compose = parse(readFileSync(join(root, 'cluster-configs/compose.yaml'), 'utf8'), { merge: true }) as {
    readonly services: Readonly<Record<string, Service>>;
  };

  it.each(Object.entries(compose.services))('gives member %s its configuration and volume', async (id, service) => {
    const [data, file] = service.volumes.map((volume) => volume.split(':'));
    const config = await loadConfig(join('cluster-configs', file?.[0] ?? ''), root);
    expect(config.warnings).toEqual([]);
    expect([config.memberId, config.insecure]).toEqual([id, true]);
    expect(config.initialMembers.map((member) => member.id)).toEqual(Object.keys(compose.services));
    expect(config.clientAddress).toBe(`${id}:${config.listen.client.port}`);
    expect(config.peerAddress).toBe(`${id}:${config.listen.peer.port}`);
    expect(data).toEqual([`data-${id}`, config.dataDirectory]);
  });

  it("allows raising the consensus thread's priority with a ulimit, which works without root", () => {
    for (const { ulimits, cap_add } of Object.values(compose.services)) {
      expect([ulimits?.['nice'], cap_add]).toEqual([`\${ROLLCALL_NICE_LIMIT:-${niceLimit}}`, undefined]);
    }
  });

  it('gives a member more processor time than other containers get', () => {
    // The default for a container is 1,024.
    for (const { cpu_shares: shares } of Object.values(compose.services)) expect(shares).toBe(10_240);
  });

  it('publishes ports only on loopback, at the default addresses of the CLI', () => {
    const ports = Object.values(compose.services).flatMap((service) => service.ports);
    expect(ports.every((port) => port.startsWith('127.0.0.1:'))).toBe(true);
    expect(ports.filter((port) => port.endsWith(':7400'))).toEqual(
      [7_410, 7_420, 7_430].map((port) => `127.0.0.1:${port}:7400`),
    );
  });
});
