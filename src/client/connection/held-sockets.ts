import { isIPv4 } from 'node:net';
import type { ChannelOptions } from '@grpc/grpc-js';
import { experimental } from '@grpc/grpc-js';

/** The scheme `rollcall` is used for application services (grpc.ts). */
const scheme = 'rollcall-member';
/** grpc-js passes options with this prefix only to the resolver. */
const socketsOption = `${experimental.SUBCHANNEL_ARGS_EXCLUDE_KEY_PREFIX}.rollcall_sockets`;

/** Connections are tried one after the other, so earlier attempts have already ended. */
const attemptsHeld = 32;

/** The sockets of a channel that may still be connecting. */
export class HeldSockets {
  readonly #attempts: AbortController[] = [];
  #closed = false;

  /** A signal for the next socket. Node adds a listener for each socket to its signal, so they cannot share one. */
  next(): AbortSignal {
    // grpc-js treats this as a failed connection. With an aborted signal, Node would still open the socket.
    if (this.#closed) throw new Error('the channel is closed');
    const attempt = new AbortController();
    this.#attempts.push(attempt);
    if (this.#attempts.length > attemptsHeld) this.#attempts.shift();
    return attempt.signal;
  }

  close(): void {
    this.#closed = true;
    const { stackTraceLimit } = Error;
    // Node formats a stack trace for each abort error, which would dominate the cost of closing.
    Error.stackTraceLimit = 0;
    for (const attempt of this.#attempts.splice(0)) attempt.abort();
    Error.stackTraceLimit = stackTraceLimit;
  }
}

/**
 * Looks names up as grpc-js does, and adds a signal to each address: grpc-js gives an address to `net.connect` as it
 * is, which closes the socket when its signal is aborted. A closed channel of grpc-js leaves a socket alone if the
 * other side has never responded; it would keep the process alive until the kernel gives up, which takes two minutes.
 */
class HeldResolver implements experimental.Resolver {
  readonly #names: experimental.Resolver;

  constructor(target: experimental.GrpcUri, listener: experimental.ResolverListener, options: ChannelOptions) {
    const sockets = options[socketsOption] as HeldSockets;
    const onFound: experimental.ResolverListener = (found, ...rest) => {
      if (!found.ok) return listener(found, ...rest);
      const endpoints = found.value.map(({ addresses }) => ({
        addresses: addresses.map((address) => held(address, sockets)),
      }));
      return listener(experimental.statusOrFromValue(endpoints), ...rest);
    };
    const scheme = isIPv4(target.path.slice(0, target.path.lastIndexOf(':'))) ? 'ipv4' : 'dns';
    this.#names = experimental.createResolver({ ...target, scheme }, onFound, options);
  }

  static getDefaultAuthority({ path }: experimental.GrpcUri): string {
    return path;
  }

  updateResolution(): void {
    this.#names.updateResolution();
  }

  destroy(): void {
    this.#names.destroy();
  }
}

function held<A extends object>(address: A, sockets: HeldSockets): A {
  return Object.defineProperty({ ...address }, 'signal', { enumerable: true, get: () => sockets.next() });
}

experimental.registerResolver(scheme, HeldResolver);

/** Target and options of a channel to `host:port` whose sockets close with `sockets`. */
export function heldTarget(
  address: string,
  sockets: HeldSockets,
): { readonly target: string; readonly options: ChannelOptions } {
  return { target: `${scheme}:${address}`, options: { [socketsOption]: sockets } };
}
