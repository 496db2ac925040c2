import { expect, it, vi } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { encodeResponse, type ForwardResponse } from '../../../src/core/replica/forwarding/forward-codec.ts';
import { forwardLimits } from '../../../src/core/replica/forwarding/forward-limits.ts';
import { PeerRequests, type PeerRequestsOptions } from '../../../src/core/replica/serving/peer-requests.ts';
import { WriteCalls } from '../../../src/core/replica/serving/write-calls.ts';
import { encodeCommand } from '../../../src/core/state-machine/codecs/command-codec.ts';
import { transportDefaults } from '../../../src/core/transport/transport-limits.ts';
import { ConsulCluster, kv } from '../../kit/doubles/consul-cluster.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';

const mib = 1024 * 1024;
const command = encodeCommand({
  actor: 'x',
  origin: 'y',
  reason: '',
  requestId: '',
  body: { kind: 'grant-lease', ttlMs: 1_000 },
});

it('a follower returns the results of transactions that together exceed a peer message', async () => {
  const cluster = await ConsulCluster.started();
  await cluster.call('PUT kv/big', 'x'.repeat(mib / 2));
  const sent = Array.from({ length: 20 }, (_, i) => cluster.send('PUT txn', [kv('get', 'big'), kv('set', `${i}`)]));
  const responses = await cluster.outcome(Promise.all(sent));
  expect(responses.filter(({ status, text }) => status === 200 && text.length > mib / 2)).toHaveLength(20);
  expect(cluster.members.flatMap(({ fatal }) => fatal)).toEqual([]);
});

it('large writes wait for the forwarding window while small ones pass, and time out as overloaded', () => {
  const request = vi.fn<() => boolean>(() => true);
  const calls = new WriteCalls({
    clock: new ManualClock(),
    memberId: 'a',
    timeoutTicks: 5,
    propose: () => undefined,
    request,
  });
  calls.leaderChanged('b');
  const outcomes: string[] = [];
  const half = forwardLimits.windowBytesMax / 2 - command.length;
  for (const [i, resultBytes] of [half, half, half, 0].entries()) {
    calls.add(command, 'client', (outcome) => (outcomes[i] = outcome.ok ? 'ok' : outcome.error.reason), {
      resultBytes,
    });
  }
  calls.dispatch();
  expect(request).toHaveBeenCalledTimes(3);
  calls.tick(10);
  expect(outcomes).toEqual(['OUTCOME_UNKNOWN', 'OUTCOME_UNKNOWN', 'OVERLOADED', 'OUTCOME_UNKNOWN']);
});

it('a leader returns only the results that fit to a follower without a window', () => {
  const add: WriteCalls['add'] = (_command, _source, done) =>
    done({ ok: true, result: { kind: 'table-changed', revision: 1, result: new Uint8Array(mib) } });
  const options = { calls: { add }, nowMs: () => 0, admit: () => 0, schedule: () => undefined };
  const commands = Array.from({ length: 20 }, () => ({ command, remainingMs: Infinity }));
  const responses: ForwardResponse[] = [];
  new PeerRequests(options as unknown as PeerRequestsOptions).handle('b', { kind: 'execute', commands }, (each) =>
    responses.push(each),
  );
  const outcomes = commands.map((_, i) => (i < 6 ? { ok: true } : { error: { reason: 'OUTCOME_UNKNOWN' } }));
  expect(responses).toMatchObject([{ outcomes }]);
  expect(encodeResponse(must(responses[0], 'a response')).length).toBeLessThan(forwardLimits.messageBytesMax);
});

it('an oversized or failed peer message fails only its request', async () => {
  const cluster = await ConsulCluster.started();
  const huge = new Uint8Array(transportDefaults.messageBytesMax);
  const respond = vi
    .fn<() => Promise<Uint8Array>>(async () => Uint8Array.of(7))
    .mockResolvedValueOnce(huge)
    .mockRejectedValueOnce(new Error('bug'));
  cluster.replica('b').onQuery('map', respond);
  const ask = async (question = Uint8Array.of(1)) =>
    (await cluster.outcome(cluster.replica('a').request('b', 'map', question)))?.length;
  expect([await ask(huge), await ask(), await ask(), await ask()]).toEqual([undefined, undefined, undefined, 1]);
  expect(cluster.members.flatMap(({ fatal }) => fatal)).toEqual([]);
});
