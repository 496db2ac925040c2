import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { loadConfig, memberConfigOf } from '../../../src/server/config/config.ts';
import { readText, root } from '../../kit/project/project.ts';

describe('cluster-configs/joining/d.yaml', () => {
  it('joins the three members, and otherwise uses the defaults', async () => {
    const config = await loadConfig('cluster-configs/joining/d.yaml', root);
    const a = await loadConfig('cluster-configs/three-members/a.yaml', root);
    expect([a.join, a.learner]).toEqual([[], false]);
    expect(config).toEqual({
      ...a,
      memberId: 'd',
      remoteTokens: join(root, 'cluster-configs/joining/remote-tokens'),
      dataDirectory: join(root, 'cluster-configs/joining/.rollcall/d'),
      initialMembers: [{ id: 'd', peerAddress: '127.0.0.1:7441', clientAddress: '127.0.0.1:7440' }],
      peerAddress: '127.0.0.1:7441',
      clientAddress: '127.0.0.1:7440',
      join: a.initialMembers.map(({ clientAddress }) => clientAddress),
      listen: {
        client: { host: '127.0.0.1', port: 7_440 },
        peer: { host: '127.0.0.1', port: 7_441 },
        http: { host: '127.0.0.1', port: 7_442 },
        web: '',
        webNames: [],
        trustedProxies: [],
        dns: '',
        wire: 'rollcall',
      },
    });
  });
});

describe('`rejoin`', () => {
  it.each([
    ['single', ['rejoin']],
    ['three-members/a', []],
    ['joining/d', []],
  ])('causes a warning if there is no member to rejoin through: %s.yaml', (name, fields) => {
    const text = readText(`cluster-configs/${name}.yaml`).replace('rejoin: false\n', '');
    const { rejoin, warnings } = memberConfigOf(`${text}\nrejoin: true\n`, 'm.yaml', root);
    expect([rejoin, warnings.map(({ field }) => field)]).toEqual([true, fields]);
  });
});
