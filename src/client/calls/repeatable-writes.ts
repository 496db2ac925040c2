import type { Random } from '../../base/random.ts';
import type { MethodName } from '../connection/methods.ts';
import { withWholeNumbers } from '../input-checks.ts';
import type { CallOptions } from '../types.ts';
import type { AnswerOf, RequestOf, SendOrder } from './answers.ts';

const requestIdBytes = 12;

type Write = { [M in MethodName]: 'requestId' extends keyof RequestOf<M> ? M : never }[MethodName];

/** Sends writes that are safe to retry until the deadline: members deduplicate them by request id. */
export class RepeatableWrites {
  /** The cluster of the last write; '' before the first. */
  clusterId = '';
  readonly #send: SendOrder;
  readonly #random: Random;

  constructor(send: SendOrder, random: Random) {
    this.#send = send;
    this.#random = random;
  }

  async send<M extends Write>(method: M, request: RequestOf<M>, { signal }: CallOptions): Promise<AnswerOf<M>> {
    const requestId = Buffer.from(this.#random.bytes('request-id', requestIdBytes)).toString('hex');
    const response = await this.#send(method, withWholeNumbers({ ...request, requestId }), { write: true, signal });
    this.clusterId = response.header?.clusterId ?? '';
    return response;
  }
}
