// The values of docs/operating/limits.md are those of the code.
import { expect, it } from 'vitest';
import { responseLimits } from '../../../src/registry/api/response-limits.ts';
import { featureLevels } from '../../../src/base/feature-levels.ts';
import { apiBounds } from '../../../src/base/limits/bounds.ts';
import { lockLimits } from '../../../src/registry/api/locks/locks-api.ts';
import { serviceCountBounds } from '../../../src/registry/api/registry/service-counts.ts';
import { must } from '../../../src/base/assert.ts';
import { applyBounds } from '../../../src/cli/registry/apply-bounds.ts';
import { clientLimits } from '../../../src/client/limits.ts';
import { responseBounds } from '../../../src/frontends/consul/responses/response-work.ts';
import { waitingBounds } from '../../../src/frontends/consul/waiting.ts';
import { dnsLimits } from '../../../src/frontends/dns/dns-server.ts';
import { grpcLimits } from '../../../src/frontends/grpc/limits.ts';
import { checkerBounds } from '../../../src/registry/health/checker.ts';
import { eventStreamBounds } from '../../../src/frontends/http/event-streams.ts';
import { httpLimits } from '../../../src/daemon/http/http-server.ts';
import { membersMax, removedIdsMax } from '../../../src/core/raft/membership.ts';
import { movedBytesMax } from '../../../src/core/replica/entry-weight.ts';
import { forwardLimits } from '../../../src/core/replica/forwarding/forward-limits.ts';
import { growthBounds } from '../../../src/core/replica/refusals.ts';
import { writeBounds } from '../../../src/core/replica/serving/write-calls.ts';
import { configKeys, initialMembersMax } from '../../../src/server/config-schema.ts';
import { webConnectionsMax } from '../../../src/server/web-server.ts';
import { stateMachineBounds } from '../../../src/core/state-machine/types.ts';
import { limitBytesMax } from '../../../src/core/storage/disk/disk-space.ts';
import { logBufferBytesMax } from '../../../src/daemon/telemetry/log-destination.ts';
import { watchBounds } from '../../../src/core/watch/watch-bounds.ts';
import { configTable } from '../../../src/core/state-machine/tables/config-commands.ts';
import { configBounds } from '../../../src/core/state-machine/tables/config-table.ts';
import { xdsBounds } from '../../../src/frontends/xds/bounds.ts';
import { readText } from '../../kit/project/project.ts';

const defaults = new Map(configKeys().map(({ path, defaultValue }) => [path, defaultValue]));

/** What a configuration has that does not name the key. */
function set(key: string): number {
  const value = defaults.get(key);
  if (typeof value !== 'number') throw new Error(`${key} has no number as its default`);
  return value;
}

const count = (value: number): string => value.toLocaleString('en-US');

/** In the largest unit of which it is a whole number. */
function inUnits(value: number, units: readonly (readonly [string, number])[]): string {
  const [unit, size] = must(
    units.find(([, each]) => value % each === 0),
    'a unit',
  );
  return `${count(value / size)} ${unit}`;
}

const bytes = (value: number): string =>
  inUnits(value, [
    ['MiB', 2 ** 20],
    ['KiB', 2 ** 10],
    ['bytes', 1],
  ]);
const time = (ms: number): string =>
  inUnits(ms, [
    ['h', 3_600_000],
    ['min', 60_000],
    ['s', 1_000],
    ['ms', 1],
  ]);

const tickMs = set('raft.tickMs');
const election = [set('raft.electionTicksMin') * tickMs, set('raft.electionTicksMax') * tickMs] as const;

const limits: readonly (readonly [string, string])[] = [
  [
    'name of a service',
    `1 to ${apiBounds.serviceBytesMax} of \`a-z\`, \`0-9\`, \`-\`, \`.\` and \`_\`; ` +
      `\`_\` needs feature level ${featureLevels['service-underscore']}`,
  ],
  ['namespace', `1 to ${apiBounds.serviceBytesMax} of \`a-z\`, \`0-9\`, \`-\` and \`.\``],
  ['id', `1 to ${apiBounds.idBytesMax} printable ASCII characters, without space, \`/\` and \`"\``],
  ['endpoints', `1 to ${apiBounds.endpointsMax}`],
  ['name of an endpoint', bytes(apiBounds.endpointNameBytesMax)],
  ['protocol', bytes(apiBounds.protocolBytesMax)],
  ['host name', bytes(apiBounds.hostNameBytesMax)],
  ['version', bytes(apiBounds.versionBytesMax)],
  ['weight', `0 to ${count(apiBounds.weightMax)}`],
  ['tags', count(apiBounds.tagsMax)],
  ['one tag', bytes(apiBounds.tagBytesMax)],
  ['pairs of metadata', count(apiBounds.metadataPairsMax)],
  ['one key of metadata', bytes(apiBounds.metadataKeyBytesMax)],
  ['metadata together', bytes(apiBounds.metadataBytesMax)],
  ['region, zone', bytes(apiBounds.localityBytesMax)],
  ['the whole instance', bytes(apiBounds.specBytesMax)],
  ['time to live', `${time(apiBounds.ttlMsMin)} to ${time(apiBounds.ttlMsMax)}`],
  ['interval of a health check', `${time(apiBounds.checkIntervalMsMin)} to ${time(apiBounds.checkIntervalMsMax)}`],
  [
    'time that one health check may take',
    `${time(apiBounds.checkTimeoutMsMin)} to ${time(apiBounds.checkTimeoutMsMax)}`,
  ],

  ['a request', bytes(apiBounds.requestBytesMax)],
  ['instances of a `BatchRegister`, operations of a session write', count(apiBounds.batchItemsMax)],
  ['leases of a `KeepAlive` request', count(apiBounds.leaseIdsMax)],
  ['request id', bytes(apiBounds.requestIdBytesMax)],
  ['time for which a request id is remembered', `${stateMachineBounds.requestIdTtlMs / 1_000} s`],
  ['reason of a change', bytes(apiBounds.reasonBytesMax)],
  ['tags, conditions, zones or regions of a filter', count(apiBounds.filterTagsMax)],
  ['ids of a filter', count(apiBounds.filterIdsMax)],
  ['range of versions', bytes(apiBounds.versionRangeBytesMax)],
  ['the whole filter', bytes(apiBounds.filterBytesMax)],
  ['interval of progress marks', `at least ${time(apiBounds.progressIntervalMsMin)}`],
  ['instances in an answer to `Resolve`', count(apiBounds.resolvedMax)],
  ['key of a setting', `1 to ${count(configBounds.keyBytesMax)} printable ASCII characters, without space`],
  ['value of a key', bytes(apiBounds.configValueBytesMax)],
  ['comparisons and changes of a `Txn`', count(configBounds.operationsMax)],
  [
    'time that a drain lasts',
    `${time(apiBounds.drainTtlMsMin)} to ${time(apiBounds.drainTtlMsMax)}, or until it is ended`,
  ],

  ['calls in progress', count(set('limits.callsInFlightMax'))],
  ['calls in progress of one identity', count(set('limits.callsPerIdentityMax'))],
  ['connections', count(set('limits.connectionsMax'))],
  ['connections from one IP address', count(set('limits.connectionsPerAddressMax'))],
  ['calls and streams of a connection', count(set('limits.streamsPerConnectionMax'))],
  ['metadata of a call', bytes(grpcLimits.headerListBytesMax)],
  [
    'pings, resets and other frames of a connection that bring no call forward',
    `${count(grpcLimits.idleFramesMax)} at once, ${count(grpcLimits.idleFramesPerSecond)} a second`,
  ],
  ['watches of a connection', count(set('limits.watchesPerConnectionMax'))],
  ['bytes waiting for a slow watcher', bytes(set('limits.watchBacklogBytesMax'))],
  ['bytes waiting for all slow watchers', bytes(watchBounds.backlogsBytesMax)],
  ['snapshots on their way to watchers', bytes(watchBounds.snapshotBytesMax)],
  ['unanswered pings of a session', count(apiBounds.sessionPingsQueuedMax)],
  ['unread answers of a session', count(grpcLimits.sessionUnsentEndMax)],
  ['writes in progress', count(writeBounds.callsMax)],
  ['writes that a follower has forwarded, with their possible results', bytes(forwardLimits.windowBytesMax)],
  ['the registry as a whole, with its history', bytes(set('storage.stateBytesMax'))],
  ['changes that the state store lacks', bytes(set('storage.unflushedBytesMax'))],
  ['services without instances in the metrics', count(serviceCountBounds.goneMax)],
  ['health checks at the same time', count(checkerBounds.probesMax)],
  ['log lines waiting for their reader', bytes(logBufferBytesMax)],

  ['xDS streams', count(xdsBounds.streamsMax)],
  ['resources that xDS clients follow', count(xdsBounds.subscriptionsMax)],
  ['event streams', count(eventStreamBounds.streamsMax)],
  ["blocking queries of Consul's API", count(waitingBounds.waitingMax)],
  ["unread responses of Consul's API", bytes(responseBounds.retainedBytesMax)],
  ['unread responses of gRPC, and of the HTTP API', bytes(responseLimits.unreadBytesMax)],
  ['connections to the web port', count(webConnectionsMax)],
  ['DNS connections', count(dnsLimits.connectionsMax)],
  ['watches of settings', count(apiBounds.configWatchesMax)],
  ['session streams', count(apiBounds.sessionStreamsMax)],
  ['digests for the call map', count(apiBounds.mapDigestsMax)],

  ['members that form a cluster', `1 to ${initialMembersMax}`],
  ['members, including learners', count(membersMax)],
  ['removed ids that the cluster remembers', count(removedIdsMax)],
  ['leases, sessions included', count(growthBounds.leasesMax)],
  ['services with instances', count(growthBounds.servicesMax)],
  ['request ids remembered', count(stateMachineBounds.requestIdsMax)],
  ['drains', count(apiBounds.drainsMax)],
  ['routes, TLS policies, fallbacks and remotes', count(apiBounds.policiesMax)],
  ['settings', count(apiBounds.configKeysMax)],
  ['values that a `Txn` replaces or deletes', bytes(movedBytesMax)],
  ['versions of a key', count(stateMachineBounds.keyVersionsMax)],
  [
    'deleted keys with their versions',
    `${count(stateMachineBounds.deletedKeysMax)} keys, ${bytes(stateMachineBounds.deletedKeyBytesMax)}`,
  ],
  [
    'changes kept for watches of settings that resume',
    `${count(stateMachineBounds.tableChangesMax)} changes, ${bytes(configTable.changeBytesMax ?? 0)}`,
  ],
  ['locks that are held', count(lockLimits.locksMax)],
  ['calls that wait for locks', count(lockLimits.waitersMax)],
  ['free disk of a member', bytes(limitBytesMax)],
  ['log kept for members that lag', bytes(set('storage.logKeepBytes'))],
  [
    'changes kept for watches that resume',
    `${count(stateMachineBounds.historyRevisionsMax)} revisions, ${bytes(stateMachineBounds.historyBytesMax)}`,
  ],
  ['instances that change at one revision', count(stateMachineBounds.eventsPerRevisionMax)],

  ['interval of heartbeats', time(set('raft.heartbeatTicks') * tickMs)],
  ['silence of the leader before an election', `${time(election[0])} to ${time(election[1])}`],
  ['a call without a leader, until it fails', time(2 * election[1])],
  ['end of calls and watches when a member stops', time(set('stopGraceMs'))],
  ['time between two pings of a connection', time(grpcLimits.keepaliveTimeMs)],
  ['answer to a ping, until the connection is cut', time(grpcLimits.keepaliveTimeoutMs)],
  ['connection without a call, until it is closed', time(grpcLimits.connectionIdleMs)],
  ['HTTP client that stops reading, until it is disconnected', time(httpLimits.socketTimeoutMs)],
  ['connection without a first HTTP/2 frame', time(grpcLimits.firstFrameTimeoutMs)],

  ['addresses of members', count(clientLimits.addressesMax)],
  ['a call with its retries', time(clientLimits.callTimeoutMs)],
  ['the same at most', time(clientLimits.callTimeoutMsMax)],
  ['retries of a write', time(clientLimits.repeatWriteMsMax)],
  ['calls in progress', count(clientLimits.callsInFlightMax)],
  ['watches', count(clientLimits.watchesMax)],
  ['watches of settings', count(clientLimits.configWatchesMax)],
  ['sessions', count(clientLimits.sessionsMax)],
  ['instances of a session', count(clientLimits.sessionInstancesMax)],
  ['waiting operations of a session', count(clientLimits.sessionQueuedMax)],
  ['leases kept alive', count(clientLimits.leasesMax)],
  ['unread events of a watch', count(clientLimits.watchQueueEventsMax)],
  ['instances of one `rollcall apply`', count(applyBounds.instancesMax)],
  ['files of one `rollcall apply`', bytes(applyBounds.bytesMax)],
];

it('docs/operating/limits.md has the limits of the code', () => {
  const rows = [...readText('docs/operating/limits.md').matchAll(/^\| (?!limit \|)(.+?) \| (.+?) \|/gm)];
  expect(rows.map(([, limit, value]) => [limit, value])).toEqual(limits);
});

it('limits that share a row are equal', () => {
  expect(apiBounds.namespaceBytesMax).toBe(apiBounds.serviceBytesMax);
  expect(apiBounds.sessionOperationsMax).toBe(apiBounds.batchItemsMax);
  const { filterTagsMax, filterMetadataMax, filterValuesMax, filterZonesMax, filterRegionsMax } = apiBounds;
  expect(new Set([filterTagsMax, filterMetadataMax, filterValuesMax, filterZonesMax, filterRegionsMax]).size).toBe(1);
});
