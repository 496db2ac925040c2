import { expect, it } from 'vitest';
import { parseTxnConfig } from '../../../src/registry/api/config/parse-config.ts';
import { must } from '../../../src/base/assert.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { ConsulCluster } from '../../kit/doubles/consul-cluster.ts';

const request = (exactFlags: boolean) =>
  parseTxnConfig(rollcall.v1.TxnConfigRequest.encode({ then: [{ key: 'k', flags: 2 ** 53, exactFlags }] }).finish());

it('rejects large flags without exact_flags, since the client may have rounded them', () => {
  expect(() => request(false)).toThrow('then[0].flags: is above 2^53 - 1; set exact_flags');
});

it('rejects exact_flags while a member could not apply them', async () => {
  const cluster = await ConsulCluster.started({ level: 8 });
  const { config } = must(cluster.services.get(cluster.firstLeader), 'services');
  const written = config.txn(request(true), { actor: 'test', origin: '' });
  await expect(cluster.outcome(written)).rejects.toThrow('exact_flags: needs feature level 9');
  await cluster.stop();
});
