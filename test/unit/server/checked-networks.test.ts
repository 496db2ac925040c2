import { expect, it } from 'vitest';
import { memberConfigOf } from '../../../src/server/config/config.ts';
import { readText } from '../../kit/project/project.ts';

const read = (networks: string): number => {
  const text = readText('cluster-configs/single.yaml').replace('networks: []', `networks: ${networks}`);
  return memberConfigOf(text, 'm.yaml', '/srv').checks.networks.length;
};

it('accepts a list of networks for health checks', () => {
  expect([read('["10.0.0.0/8", "fd00::/8"]'), read('["192.168.1.7"]'), read('[]')]).toEqual([2, 1, 0]);
});

it.each([
  ['"10.0.0.0/8"', 'networks: write a list of networks'],
  ['["10.0.0.1/8"]', 'networks[0]: is "10.0.0.1/8"; write the first address of a network'],
  ['["db.example"]', 'networks[0]: is "db.example"; write the first address of a network'],
])('rejects %s as networks, and suggests a fix', (networks, message) => {
  expect(() => read(networks)).toThrow(message);
});
