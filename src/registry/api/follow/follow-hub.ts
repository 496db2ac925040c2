import type { Clock, Timer } from '../../../base/clock.ts';
import { Pacer } from '../../../base/pacer.ts';
import { ClusterAge } from '../cluster-age.ts';
import { readHeader } from '../fresh-state.ts';
import { WatchLimiter } from '../registry/watch-limiter.ts';
import type { Filtering } from '../../call-stats/call-window.ts';
import type { Follower } from '../map/map-types.ts';
import type { Watcher, WatcherSource } from '../traffic/traffic-types.ts';
import type { Caller, StreamSink, SubscriptionStream } from '../types.ts';
import { AnswerFeed } from './answer-feed.ts';
import { heartbeatResponse } from './encode-follow.ts';
import { FollowStream, type FollowStreamOptions } from './follow-stream.ts';
import { followLimits } from './limits.ts';
import type { Quotas } from '../../../domain/limits/shared-quota.ts';

export interface FollowHubOptions extends Pick<FollowStreamOptions, 'access' | 'clusters' | 'random' | 'replica'> {
  readonly clock: Clock;
  readonly quotas: Quotas;
  /** Default 1,000. */
  readonly followsPerConnectionMax?: number | undefined;
}

/** A single change is sent at once. Under constant change, a third of the time goes to follows. */
const pacing = { quietMs: 0, pauseFactor: 2, laterMsPerStream: 0.05 } as const;

/** The `Follow` streams of one member. */
export class FollowHub implements WatcherSource {
  readonly #options: FollowStreamOptions;
  readonly #clock: Clock;
  readonly #streams = new Set<FollowStream>();
  #timer: Timer | undefined;

  constructor(options: FollowHubOptions) {
    const { access, clock, clusters, followsPerConnectionMax = 1_000, quotas, random, replica } = options;
    this.#clock = clock;
    this.#options = {
      access,
      clock,
      clusters,
      random,
      replica,
      feed: new AnswerFeed(clusters),
      pacer: new Pacer(clock, () => replica.state.position.revision, pacing),
      age: new ClusterAge(replica, clock),
      connections: new WatchLimiter(followsPerConnectionMax),
      quota: quotas.create('follows', followLimits.followsMax),
      onClosed: (stream) => {
        this.#streams.delete(stream);
        if (this.#streams.size === 0) this.#timer?.cancel();
      },
    };
  }

  /** The number of follows. */
  get size(): number {
    return [...this.#streams].reduce((sum, { held }) => sum + held, 0);
  }

  open(sink: StreamSink, caller: Caller): SubscriptionStream {
    const stream = new FollowStream(this.#options, sink, caller);
    if (this.#streams.add(stream).size === 1) this.#scheduleHeartbeat();
    return stream;
  }

  endAll(error: unknown): void {
    for (const stream of this.#streams) stream.endWith(error);
  }

  progressOf(namespace: string, service: string): Watcher[] {
    return [...this.#streams].flatMap((stream) => stream.progressOf(namespace, service));
  }

  followers(): Follower[] {
    return [...this.#streams].flatMap((stream) => stream.followers());
  }

  filtering(): Filtering {
    const all = [...this.#streams].flatMap((stream) => stream.filters());
    return {
      filtered: new Set(all.map(({ target }) => target)),
      unmatched: new Map(all.flatMap(({ target, unmatched }) => (unmatched === '' ? [] : [[target, unmatched]]))),
    };
  }

  /** By service: one caller that has owed an acknowledgement for so long. */
  overdue(ms: number): ReadonlyMap<string, Caller> {
    const beforeMs = this.#clock.monotonicMs() - ms;
    return new Map([...this.#streams].flatMap((stream) => stream.unacknowledged(beforeMs)));
  }

  #scheduleHeartbeat(): void {
    this.#timer = this.#clock.setTimer(followLimits.heartbeatMs, () => this.#heartbeat(), { unref: true });
  }

  #heartbeat(): void {
    const { replica } = this.#options;
    this.#scheduleHeartbeat();
    try {
      replica.assertServing();
      const response = heartbeatResponse(readHeader(replica, 'stale'));
      for (const stream of this.#streams) stream.heartbeat(response);
    } catch (error) {
      this.endAll(error);
    }
  }
}
