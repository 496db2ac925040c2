import { rmSync } from 'node:fs';
import { parse } from 'yaml';
import { ClusterFolder } from '../../../src/cli/serve/cluster-folder.ts';
import { makeTls } from '../../kit/cluster/tls-files.ts';
import type { Fault } from './stage.ts';

export const identityFaults: Readonly<Record<string, Fault>> = {
  'secure calls that were left half done': {
    causes: {
      'issuer-unusable': /member c cannot issue.*no issuer\.pem/,
      'identity-not-renewed': /pay is not renewed, and it expires in .*pay-1: its disk is full/,
      'callers-rejected': /web \(not on the list\)/,
      'instances-unprotected': /no relay.*pay-1/,
      'rule-restored': /callers of pay comes from before a restore/,
    },
    plant: async (stage) => {
      const { configurations } = await makeTls(stage.file('tls'), stage.cluster.members);
      const folder = new ClusterFolder(stage.file('tls'), Date.now());
      const { files, roots } = await folder.addIssuers(false);
      rmSync(files.at(-1) ?? '');
      const auth = { administrators: ['anonymous'] };
      await stage.restart('abc', (id) => ({ ...(parse(configurations.get(id) ?? '') as object), auth }));
      await stage.run(`roots add ${roots[0]?.file}`);
      await stage.register('pay-1');
      const report = {
        service: 'pay',
        program: 'pay-1',
        expiryTimeMs: Date.now() + 86_400_000,
        failure: 'its disk is full',
        callers: [{ proof: 'PROOF_IDENTITY', name: 'spiffe://rollcall/ns/default/sa/web', rejected: true }],
        keptRule: { mode: 'CALLER_MODE_ENFORCE', clusterId: 'former' },
      };
      stage.tasks.loop(() => stage.post('identity/sync-identity', report), 2_000);
      return async () => {
        await folder.addIssuers(false);
        await stage.run('deregister pay --id pay-1', 'callers pay --allow web');
      };
    },
  },
};
