import { AsyncLocalStorage } from 'node:async_hooks';
import { subscribe } from 'node:diagnostics_channel';
import type { EventEmitter } from 'node:events';
import type { Socket } from 'node:net';
import { Client, credentials, Metadata } from '@grpc/grpc-js';
import type { AnswerCallback, ByteStream, Connect, RunningCall } from '../../../../src/client/connection/channel.ts';
import type { CallExtras, ClientSockets, ClientWire, RawChannel, Reading } from '../../simulator/wire/client-wire.ts';
import type { HostClock } from '../../simulator/wire/pipe.ts';

/** The connections and in-flight calls that die with a simulated process. */
class Holdings {
  readonly sockets = new Set<Socket>();
  readonly calls = new Set<{ cancel(): void }>();
  /** Callbacks queued in the same turn may still make requests after the process has died. */
  isOver = false;

  end(): void {
    this.isOver = true;
    // Destroy the sockets first, so that members see a killed process rather than cancelled calls.
    for (const socket of this.sockets) socket.destroy();
    for (const call of this.calls) call.cancel();
    this.calls.clear();
  }
}

/** Tracks the current simulated process, because grpc-js does not expose the connections that it opens. */
const owner = new AsyncLocalStorage<Holdings>();

subscribe('net.client.socket', (message) => {
  const holdings = owner.getStore();
  if (holdings === undefined) return;
  const { socket } = message as { readonly socket: Socket };
  holdings.sockets.add(socket);
  socket.once('close', () => holdings.sockets.delete(socket));
});

/**
 * Connects the simulator's clients to real members over gRPC. A paused process receives nothing until it resumes.
 * Unlike in a real pause, grpc-js still responds to pings.
 */
export class GrpcWire implements ClientWire {
  connector(_clientHost: string, clock: HostClock, reading: Reading = {}): ClientSockets {
    const channels = new Map<string, GrpcChannel>();
    const holdings = new Holdings();
    const made: GrpcChannel[] = [];
    const make = (address: string): GrpcChannel => {
      const channel = new GrpcChannel(address, clock, reading, holdings);
      made.push(channel);
      return channel;
    };
    const connect: Connect = make;
    return {
      connect,
      // All unary calls to a member share one connection, so closing affects only the caller's own call.
      open: (address) => {
        let shared = channels.get(address);
        if (shared === undefined) channels.set(address, (shared = make(address)));
        const { call, stream } = shared;
        return { call, stream, close: () => undefined };
      },
      kill: () => {
        holdings.end();
        for (const channel of made) channel.close();
      },
    };
  }
}

const noCall: RunningCall = { cancel: () => undefined };
const noStream: ByteStream = {
  write: () => true,
  end: () => undefined,
  cancel: () => undefined,
  pause: () => undefined,
  resume: () => undefined,
  on: () => undefined,
};

const channelOptions = {
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 1_000,
  'grpc.keepalive_time_ms': 10_000,
  'grpc.keepalive_timeout_ms': 5_000,
  'grpc.keepalive_permit_without_calls': 1,
  'grpc.enable_retries': 0,
  'grpc.enable_channelz': 0,
  'grpc.enable_http_proxy': 0,
  'grpc.service_config_disable_resolution': 1,
  'grpc.use_local_subchannel_pool': 1,
};

class GrpcChannel implements RawChannel {
  readonly #client: Client;
  readonly #clock: HostClock;
  readonly #reading: Reading;
  readonly #holdings: Holdings;

  constructor(address: string, clock: HostClock, reading: Reading, holdings: Holdings) {
    this.#client = owner.run(
      holdings,
      () => new Client(`dns:${address}`, credentials.createInsecure(), channelOptions),
    );
    this.#clock = clock;
    this.#reading = reading;
    this.#holdings = holdings;
  }

  readonly call = (path: string, request: Buffer, callback: AnswerCallback, extras: CallExtras = {}): RunningCall => {
    if (this.#holdings.isOver) return noCall;
    const inbox = new Inbox(this.#clock);
    const { calls } = this.#holdings;
    const onAnswer: AnswerCallback = (error, response) => {
      calls.delete(call);
      inbox.take(() => callback(error, response));
    };
    const call = owner.run(this.#holdings, () =>
      this.#client.makeUnaryRequest(path, same, same, request, new Metadata(), callOptionsOf(extras), onAnswer),
    );
    calls.add(call);
    return call;
  };

  readonly stream = (path: string, extras: CallExtras = {}): ByteStream => {
    if (this.#holdings.isOver) return noStream;
    const inbox = new Inbox(this.#clock);
    const pauseMs = (): number => this.#reading.pauseMs?.(path) ?? 0;
    const stream = owner.run(this.#holdings, () =>
      this.#client.makeBidiStreamRequest(path, same, same, new Metadata(), callOptionsOf(extras)),
    );
    const { calls } = this.#holdings;
    calls.add(stream);
    stream.on('status', () => calls.delete(stream));
    // Without a listener an error would end this process.
    stream.on('error', () => undefined);
    const events: EventEmitter = stream;
    return {
      write: (message) => stream.write(message),
      end: () => stream.end(),
      cancel: () => stream.cancel(),
      pause: () => stream.pause(),
      resume: () => stream.resume(),
      on: <Value>(event: string, listener: (value: Value) => void) =>
        events.on(event, (value: Value) => {
          inbox.take(() => listener(value));
          if (event === 'data') this.#rest(stream, pauseMs());
        }),
    };
  };

  close(): void {
    this.#client.close();
  }

  /** Pauses reading. Once the flow-control window is full, data queues at the member. */
  #rest(stream: { pause(): unknown; resume(): unknown }, ms: number): void {
    if (ms <= 0) return;
    stream.pause();
    this.#clock.setTimer(ms, () => stream.resume());
  }
}

/** Delivers a process's input in order, buffering it while the process is paused. */
class Inbox {
  readonly #clock: HostClock;
  readonly #held: (() => void)[] = [];

  constructor(clock: HostClock) {
    this.#clock = clock;
  }

  take(work: () => void): void {
    if (this.#clock.isOver) return;
    if (!this.#clock.isFrozen && this.#held.length === 0) {
      work();
      return;
    }
    this.#held.push(work);
    // When a paused process resumes, its timers run before its sockets are read.
    if (this.#held.length === 1) this.#clock.setTimer(1, () => this.#empty());
  }

  #empty(): void {
    for (let work = this.#held.shift(); work !== undefined; work = this.#held.shift()) work();
  }
}

function callOptionsOf({ timeoutMs }: CallExtras): { readonly deadline?: number } {
  return timeoutMs === undefined ? {} : { deadline: Date.now() + timeoutMs };
}

function same(bytes: Buffer): Buffer {
  return bytes;
}
