import { assert } from '../../base/assert.ts';
import type { ByteStream, Connect } from './channel.ts';
import { PooledMember } from './member-pool.ts';

/** A stream and its slot on a connection. Call `release` once, when the stream has ended or was cancelled. */
export interface LaneStream {
  readonly stream: ByteStream;
  release(): void;
}

interface Lane {
  readonly member: PooledMember;
  streams: number;
}

/**
 * Long streams to one address, over as many connections as they need: a member accepts a limited number of streams per
 * connection, and HTTP/2 queues further ones without an error. A connection closes with its last stream, so that a new
 * attempt gets a new connection. The callers limit the number of streams.
 */
export class StreamLanes {
  readonly address: string;
  readonly #streamsMax: number;
  readonly #connect: Connect;
  readonly #lanes = new Set<Lane>();

  constructor(address: string, streamsMax: number, connect: Connect) {
    this.address = address;
    this.#streamsMax = streamsMax;
    this.#connect = connect;
  }

  get connections(): number {
    return this.#lanes.size;
  }

  open(path: string): LaneStream {
    const lane = this.#withCapacity();
    lane.streams += 1;
    let released = false;
    return {
      stream: lane.member.stream(path),
      release: () => {
        assert(!released, 'stream slot released twice');
        released = true;
        lane.streams -= 1;
        if (lane.streams > 0) return;
        this.#lanes.delete(lane);
        lane.member.close();
      },
    };
  }

  #withCapacity(): Lane {
    for (const lane of this.#lanes) if (lane.streams < this.#streamsMax) return lane;
    const lane: Lane = { member: new PooledMember(this.address, this.#connect), streams: 0 };
    this.#lanes.add(lane);
    return lane;
  }
}
