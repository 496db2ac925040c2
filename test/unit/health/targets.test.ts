import { describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { parseNetwork, targetProblem, type TargetRules } from '../../../src/daemon/net/targets.ts';

const rules: TargetRules = {
  listening: [
    { address: '10.0.0.1', port: 7400 },
    { address: 'fd12::1', port: 7400 },
  ],
  allowsLoopback: false,
  networks: [],
};

function networks(...texts: readonly string[]): TargetRules {
  return { ...rules, networks: texts.map((text) => must(parseNetwork(text), text)) };
}

describe('targetProblem', () => {
  it.each([
    '1.1.1.1',
    '10.0.0.1',
    '100.64.0.1',
    '100.100.100.201',
    '172.16.0.1',
    '169.253.255.255',
    '169.255.0.0',
    '192.168.0.1',
    '198.18.0.1',
    '223.255.255.255',
    '::ffff:10.0.0.1',
    '64:ff9b::10.0.0.1',
    '2002:a00:1::',
    '2a00::1',
    'fd12::1',
    'FD12:0:0:0:0:0:0:1',
  ])('permits %s', (address) => {
    expect(targetProblem(address, 80, rules)).toBeUndefined();
  });

  it.each([
    ['', 'not an IP address'],
    ['localhost', 'not an IP address'],
    ['127.1', 'not an IP address'],
    ['[::1]', 'not an IP address'],
    ['10.0.0.1%eth0', 'not an IP address'],
    ['0.0.0.0', 'unspecified address'],
    ['0.1.2.3', 'unspecified address'],
    ['::', 'unspecified address'],
    ['127.0.0.1', 'loopback address'],
    ['127.255.255.254', 'loopback address'],
    ['::1', 'loopback address'],
    ['169.254.169.254', 'link-local address'],
    ['fe80::1', 'link-local address'],
    ['febf::1%eth0', 'link-local address'],
    ['224.0.0.1', 'multicast address'],
    ['ff02::1', 'multicast address'],
    ['255.255.255.255', 'broadcast address'],
    ['240.0.0.1', 'reserved address'],
    ['192.0.2.1', 'reserved address'],
    ['2001:db8::1', 'reserved address'],
    ['fec0::1', 'reserved address'],
    ['::10.0.0.1', 'reserved address'],
    ['64:ff9b:1::10.0.0.1', 'reserved address'],
    ['100.100.100.200', 'address of a cloud metadata service'],
    ['168.63.129.16', 'address of a cloud metadata service'],
    ['192.0.0.192', 'address of a cloud metadata service'],
    ['fd00:ec2::254', 'address of a cloud metadata service'],
    ['fd20:ce::254', 'address of a cloud metadata service'],
  ])('rejects "%s": %s', (address, problem) => {
    expect(targetProblem(address, 80, rules)).toBe(problem);
  });

  it('rejects the ports on which members listen, in each notation', () => {
    const same = ['10.0.0.1', '::ffff:10.0.0.1', '::ffff:a00:1', '64:ff9b::a00:1', '2002:a00:1::1', 'fd12:0::0:1'];
    for (const address of same) {
      expect(targetProblem(address, 7400, rules)).toBe('port of a member');
      expect(targetProblem(address, 7401, rules)).toBeUndefined();
    }
    expect(targetProblem('10.0.0.2', 7400, rules)).toBeUndefined();
  });

  it('permits loopback, except member ports, if members listen only on loopback', () => {
    const local = { ...rules, allowsLoopback: true, listening: [{ address: '127.0.0.1', port: 7400 }] };
    expect(targetProblem('127.0.0.1', 80, local)).toBeUndefined();
    expect(targetProblem('::1', 80, local)).toBeUndefined();
    expect(targetProblem('127.0.0.1', 7400, local)).toBe('port of a member');
    expect(targetProblem('169.254.169.254', 80, local)).toBe('link-local address');
  });

  it('rejects addresses outside the allowed networks', () => {
    const outside = 'outside the networks that the members may check';
    const some = networks('10.1.0.0/16', '192.168.7.9', 'fd12:3400::/22');
    const permitted = ['10.1.255.255', '::ffff:10.1.0.0', '192.168.7.9', 'fd12:3400::', 'fd12:37ff:ffff::1'];
    for (const address of permitted) expect(targetProblem(address, 80, some)).toBeUndefined();
    const refused = ['10.0.255.255', '10.2.0.0', '192.168.7.8', 'fd12:3800::', 'fd12:33ff::', '1.1.1.1'];
    for (const address of refused) expect(targetProblem(address, 80, some)).toBe(outside);
    expect(targetProblem('10.0.0.1', 80, networks('::/0'))).toBe(outside);
    expect(targetProblem('2a00::1', 80, networks('0.0.0.0/0'))).toBe(outside);
    expect(targetProblem('169.254.169.254', 80, networks('0.0.0.0/0'))).toBe('link-local address');
  });
});

describe('parseNetwork', () => {
  it.each(['0.0.0.0/0', '10.0.0.0/8', '10.0.0.7', '10.0.0.7/32', '::/0', 'fd12::/16', 'fd12::1/128', '2000::/3'])(
    'reads %s',
    (text) => {
      expect(parseNetwork(text)).toBeDefined();
    },
  );

  it.each([
    '',
    '/8',
    '10.0.0.0/',
    '10.0.0.0/33',
    '10.0.0.0/-1',
    '10.0.0.0/8 ',
    '10.0.0.1/8',
    '10/8',
    'web/8',
    'fd12::1/16',
    'fd12::/129',
    'fe80::%eth0/10',
    '::ffff:10.0.0.0/104',
    '64:ff9b::/96',
    '2002::/16',
  ])('rejects "%s"', (text) => {
    expect(parseNetwork(text)).toBeUndefined();
  });
});
