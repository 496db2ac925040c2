import type {
  AnswerCallback,
  ByteStream,
  Channel,
  Connect,
  RunningCall,
} from '../../../../src/client/connection/channel.ts';
import type { HostClock } from './pipe.ts';

/** Call options that the client library never sets. */
export interface CallExtras {
  /** The caller's deadline from now, ms. Default: none. */
  readonly timeoutMs?: number;
}

/** A channel for calls that the client's library does not make. */
export interface RawChannel extends Channel {
  call(path: string, request: Buffer, callback: AnswerCallback, extras?: CallExtras): RunningCall;
  stream(path: string, extras?: CallExtras): ByteStream;
}

/** How a client reads streams. */
export interface Reading {
  /** The initial flow control window of a stream. Default: that of Node.js. */
  readonly windowBytes?: number;
  /** The current time to read each message of this method. Default: 0. */
  readonly pauseMs?: (path: string) => number;
}

/** One process of a client on the wire. */
export interface ClientSockets {
  /** For ClientOptions.connect. */
  readonly connect: Connect;
  /** Opens a channel for calls that the client library does not make. */
  open(address: string): RawChannel;
  /** Kills the process. Its kernel resets the connections, if the links allow it. */
  kill(): void;
}

/** The transport from clients to members: in memory or over real sockets. */
export interface ClientWire {
  /** A process of a client on a host; addresses are `host:port`. */
  connector(clientHost: string, clientClock: HostClock, reading?: Reading): ClientSockets;
}
