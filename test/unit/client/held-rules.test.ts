// Which caller rule the resolvers of one client obey.
import { beforeEach, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { ClientDefaults } from '../../../src/client/client-defaults.ts';
import type { RoutingAnswer } from '../../../src/client/follow/routing-answer.ts';
import { type FeedParts, RoutingFeed } from '../../../src/client/follow/routing-feed.ts';
import type { ResolverOptions } from '../../../src/client/resolve/resolver-types.ts';
import { ServiceResolver } from '../../../src/client/resolve/service-resolver.ts';
import { type CallerMode, callerModeOf, type CallerRule } from '../../../src/domain/security/caller-rule.ts';
import { readText } from '../../kit/project/project.ts';
import { VirtualNetwork } from '../../kit/support/client/virtual-network.ts';

let net: VirtualNetwork;
let parts: FeedParts;
/** The content of the cache file. */
let cached: RoutingAnswer | undefined;

beforeEach(() => {
  net = new VirtualNetwork();
  cached = undefined;
  const file = { read: () => cached && { value: cached, ageMs: 0 }, write: (value: RoutingAnswer) => (cached = value) };
  const defaults = new ClientDefaults({});
  const follows = { restart: () => undefined };
  parts = {
    clock: net.clock,
    defaults,
    follows,
    rules: new Map(),
    cache: { file: () => file },
  } as unknown as FeedParts;
});

function answerOf(clusterId: string, revision: number, mode?: CallerMode, setBy = clusterId): RoutingAnswer {
  const identity = 'spiffe://test/default/web';
  const rule: CallerRule | undefined = mode && { mode, identity, callers: [], serverName: '', clusterId: setBy };
  const lists = { targets: [], staleClusters: [], excluded: [] };
  return { clusterId, revision, rule, degraded: false, whyEmpty: '', failsOpen: true, ...lists };
}

/** Returns a function that gives a new feed a response, and returns the mode that its resolver then obeys. */
function feedOf(options: ResolverOptions = {}): (answer: RoutingAnswer) => CallerMode | undefined {
  let last: RoutingAnswer | undefined;
  const listener = { onAnswer: (answer: RoutingAnswer) => void (last = answer), onFailed: () => undefined };
  const feed = new RoutingFeed('web', { caller: 'test', ...options }, parts, listener);
  return (answer) => {
    feed.answered(answer, 0);
    // A feed reads an outdated answer again before it accepts it.
    if (last?.revision !== answer.revision) feed.answered(answer, 0);
    feed.save(must(last, 'answer'));
    return last?.rule?.mode;
  };
}

interface Response {
  cluster: string;
  revision: number;
  rule?: { mode: CallerMode | 'unknown'; cluster: string };
}

const vectors = JSON.parse(readText('test/golden/held-rules.json')) as {
  name: string;
  steps: { query?: string; cached?: Response; restart?: boolean; response: Response; holds: CallerMode }[];
}[];

function fromVector({ cluster, revision, rule }: Response): RoutingAnswer {
  return answerOf(cluster, revision, rule?.mode === 'unknown' ? callerModeOf(99) : rule?.mode, rule?.cluster);
}

it.each(vectors)('$name', ({ steps }) => {
  const feeds = new Map<string, ReturnType<typeof feedOf>>();
  for (const [i, { cached: file, holds, query = 'a', response, restart }] of steps.entries()) {
    if (restart) {
      feeds.clear();
      parts.rules.clear();
    } else cached = file && fromVector(file);
    const respond = feeds.get(query) ?? feedOf({ filter: { tags: [query] } });
    feeds.set(query, respond);
    expect(respond(fromVector(response)) ?? 'open', `step ${i}`).toBe(holds);
  }
});

it('keeps the cached rule while a member is behind the cache file', () => {
  cached = answerOf('old', 100, 'enforce');
  const respond = feedOf();
  expect([respond(answerOf('old', 50)), respond(answerOf('old', 60, 'open'))]).toEqual(['enforce', 'enforce']);
  expect(cached).toEqual(answerOf('old', 100, 'enforce'));
  expect(respond(answerOf('old', 101))).toBeUndefined();
  expect(cached).toEqual(answerOf('old', 101));
});

it('holds the rules of namespaces apart', () => {
  feedOf()(answerOf('old', 100, 'enforce'));
  expect(feedOf({ isTemporary: true, namespace: 'other' })(answerOf('new', 5))).toBeUndefined();
});

it('keeps the held revision with a stronger rule from a member that is behind', () => {
  cached = answerOf('old', 100, 'report');
  const respond = feedOf();
  expect([respond(answerOf('old', 50, 'enforce')), respond(answerOf('old', 60))]).toEqual(['enforce', 'enforce']);
  expect(cached).toEqual({ ...answerOf('old', 50, 'enforce'), ruleRevision: 100 });
});

it('changes only the rule in the cache file while it keeps targets', () => {
  let feed: RoutingFeed | undefined;
  const follows = { add: (added: RoutingFeed) => (feed = added) };
  Reflect.construct(ServiceResolver, ['web', {}, { ...parts, follows, random: new SeededRandom(1) }]);
  const endpoint = { id: 'a', address: 'a', port: 80, protocol: 'http', name: '', weight: 1, zone: '', version: '' };
  feed?.answered({ ...answerOf('old', 100), targets: [{ priority: 0, share: 1, group: 0, ...endpoint }] }, 0);
  feed?.answered(answerOf('new', 1), 0);
  expect(cached?.clusterId).toBe('old');
  feed?.answered(answerOf('new', 2, 'enforce'), 0);
  expect(cached).toMatchObject({ clusterId: 'old', targets: [endpoint], rule: { mode: 'enforce' }, ruleRevision: 2 });
});
