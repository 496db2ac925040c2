import { must } from '../../base/assert.ts';
import type { AnswerCallback, ByteStream, CallHeaders, Channel, Connect, RunningCall } from './channel.ts';

/** One address and its connection, which the first call opens. */
export class PooledMember {
  readonly address: string;
  readonly #connect: Connect;
  #channel: Channel | undefined;

  constructor(address: string, connect: Connect) {
    this.address = address;
    this.#connect = connect;
  }

  call(path: string, request: Buffer, callback: AnswerCallback, headers?: CallHeaders): RunningCall {
    return this.#open().call(path, request, callback, headers);
  }

  stream(path: string): ByteStream {
    return this.#open().stream(path);
  }

  close(): void {
    this.#channel?.close();
    this.#channel = undefined;
  }

  #open(): Channel {
    this.#channel ??= this.#connect(this.address);
    return this.#channel;
  }
}

/** The members that a client knows. It keeps using the current one until that fails. */
export class MemberPool {
  readonly #members: readonly PooledMember[];
  #current = 0;

  /** @param addresses In the order in which they are asked. */
  constructor(addresses: readonly string[], connect: Connect) {
    this.#members = addresses.map((address) => new PooledMember(address, connect));
  }

  get size(): number {
    return this.#members.length;
  }

  get current(): PooledMember {
    return must(this.#members[this.#current], 'current member');
  }

  /** Moves to the next member after `failed`, unless another call has already done so. */
  moveOn(failed: PooledMember): void {
    if (this.current === failed) this.#current = (this.#current + 1) % this.#members.length;
  }

  byAddress(address: string): PooledMember | undefined {
    return this.#members.find((member) => member.address === address);
  }

  close(): void {
    for (const member of this.#members) member.close();
  }
}

// Released versions export it by this name.
export { PooledMember as Member };
