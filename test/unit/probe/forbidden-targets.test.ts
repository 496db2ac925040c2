// SSRF protection. The table holds the system resolver's result for each notation, so no test queries DNS, and
// connection attempts are recorded instead of made.
import { isIP, Socket } from 'node:net';
import { describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { Prober } from '../../../src/registry/probe/prober.ts';
import { probeTarget } from '../../kit/doubles/probe-target.ts';

const memberPort = 7400;

const forbidden: Readonly<Record<string, readonly string[]>> = {
  // This machine.
  localhost: ['::1', '127.0.0.1'],
  'localhost.': ['127.0.0.1'],
  '127.1': ['127.0.0.1'],
  '127.0.1': ['127.0.0.1'],
  '2130706433': ['127.0.0.1'],
  '0x7f000001': ['127.0.0.1'],
  '0x7f.1': ['127.0.0.1'],
  '0177.0.0.1': ['127.0.0.1'],
  '017700000001': ['127.0.0.1'],
  '127。0。0。1': ['127.0.0.1'],
  '0': ['0.0.0.0'],
  'loopback.example': ['127.8.9.10'],
  'mapped.example': ['::ffff:127.0.0.1'],
  '127.0.0.1': [],
  '0.0.0.0': [],
  '::': [],
  '::1': [],
  '0:0:0:0:0:0:0:1': [],
  '::ffff:127.0.0.1': [],
  '::ffff:7f00:1': [],
  '::127.0.0.1': [],
  '::ffff:0:127.0.0.1': [],
  '64:ff9b::7f00:1': [],
  '2002:7f00:1::': [],
  // Cloud metadata services.
  'metadata.example': ['169.254.169.254'],
  '169.254.43518': ['169.254.169.254'],
  '2852039166': ['169.254.169.254'],
  '0xa9fea9fe': ['169.254.169.254'],
  '0251.0376.0251.0376': ['169.254.169.254'],
  '0xA9.0xFE.0xA9.0xFE': ['169.254.169.254'],
  '169.254.169.254': [],
  '::ffff:a9fe:a9fe': [],
  '64:ff9b::169.254.169.254': [],
  '64:ff9b:1::a9fe:a9fe': [],
  '2002:a9fe:a9fe::1': [],
  'fe80::a9fe:a9fe%eth0': [],
  'fe80::1%1': [],
  'fd00:ec2::254': [],
  'fd20:ce::254': [],
  '100.100.100.200': [],
  '168.63.129.16': [],
  // Many machines, or none.
  'everybody.example': ['224.0.0.1', 'ff02::1'],
  '255.255.255.255': [],
  '240.0.0.1': [],
  // A member, on the port on which it listens.
  'member-a.example': ['10.0.0.1'],
  'alias.example': ['10.0.0.1'],
  '167772161': ['10.0.0.1'],
  '012.0.0.1': ['10.0.0.1'],
  '10.0.0.1': [],
  '::ffff:10.0.0.1': [],
  '64:ff9b::a00:1': [],
  '2002:a00:1::1': [],
  'fd12::1': [],
  'fd12:0:0::0:1': [],
};

describe('a prober', () => {
  it('rejects every notation of a forbidden target without connecting', async () => {
    const dialled: string[] = [];
    const prober = new Prober({
      listeners: () => [
        { host: 'member-a.example', port: memberPort },
        { host: 'fd12::1', port: memberPort },
      ],
      allowsLoopback: false,
      networks: [],
      lookUp: (name, respond) =>
        respond(
          null,
          (forbidden[name] ?? []).map((address) => ({ address, family: isIP(address) })),
        ),
      dial: (address) => {
        dialled.push(address);
        return new Socket().destroy();
      },
    });
    const ways = Object.keys(forbidden);
    expect(ways.length).toBeGreaterThan(30);
    const target = probeTarget({ kind: 'http', port: memberPort, timeoutMs: 5_000 });
    // Only literal addresses need no lookup.
    expect(ways.filter((way) => (forbidden[way]?.length === 0) !== (isIP(way) !== 0))).toEqual([]);
    const results = await Promise.all(ways.map((address) => prober.probe({ ...target, address })));
    expect(ways.filter((_, i) => !('refused' in must(results[i], 'result')))).toEqual([]);
    expect(dialled).toEqual([]);
    await prober.probe({ ...target, address: '10.0.0.1', port: memberPort + 1 });
    expect(dialled).toEqual(['10.0.0.1']);
  });
});
