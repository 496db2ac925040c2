import { apiLimits } from '../domain/limits/api-limits.ts';
import type { Clock } from '../base/clock.ts';
import { supportedLevels } from '../domain/feature-levels.ts';
import { SystemRandom } from '../base/system-random.ts';
import type { GrpcObserver } from '../frontends/grpc/observer.ts';
import { grpcLimits } from '../frontends/grpc/limits.ts';
import { raftDefaults } from '../core/raft/config.ts';
import { Member } from '../server/member.ts';
import { segmentBytesDefault } from '../core/storage/log/segment.ts';
import { watchHubLimits } from '../core/watch/watch-limits.ts';

const host = '127.0.0.1';
const memberId = 'test';
const mib = 1024 * 1024;

const storage = {
  segmentBytes: segmentBytesDefault,
  logKeepBytes: 16 * mib,
  flushIntervalMs: 1_000,
  unflushedBytesMax: 256 * mib,
  stateBytesMax: 1024 * mib,
};

/** The test member exposes no metrics. */
const silent: GrpcObserver = {
  callEnded: () => undefined,
  streamsChanged: () => undefined,
  connectionsChanged: () => undefined,
  connectionRejected: () => undefined,
  unknownFields: () => undefined,
};

export interface OpenMemberOptions {
  readonly clock: Clock;
  readonly dataDirectory: string;
  /** Where callers reach it. */
  readonly clientAddress: string;
  /** Called once the member is the leader and accepts all kinds of writes. */
  readonly onLeading: () => void;
  readonly onFatal: (error: unknown) => void;
}

/** Opens a single-member cluster with production limits. All requests are allowed, as in `dev`. */
export function openMember({ onLeading, onFatal, ...options }: OpenMemberOptions): Promise<Member> {
  // No peer connects, so the port need not be known in advance.
  const peer = { host, port: 0 };
  const peerAddress = `${host}:${peer.port}`;
  return Member.open({
    ...options,
    ...raftDefaults,
    tickMs: 50,
    ...storage,
    memberId,
    version: memberId,
    levels: supportedLevels,
    initialMembers: [{ id: memberId, peerAddress }],
    listenClient: { host, port: 0 },
    listenPeer: peer,
    peerAddress,
    administrators: ['anonymous'],
    onRejected: () => undefined,
    onChanged: () => undefined,
    checks: { enabled: true, networks: [] },
    furtherListeners: () => [],
    limits: {
      ...apiLimits,
      ...grpcLimits,
      watchesPerConnectionMax: watchHubLimits.watchesPerStreamMax,
      watchBacklogBytesMax: watchHubLimits.backlogBytesMax,
    },
    random: new SystemRandom(),
    replicaObserver: {
      event: (event) => {
        if (event.kind === 'feature-level' && event.level === supportedLevels.max) onLeading();
      },
      taskFailed: onFatal,
      fatal: onFatal,
    },
    grpcObserver: silent,
    onDiskWrite: () => undefined,
    onPriority: () => undefined,
    consensusThread: false,
    isTemporary: true,
  });
}
