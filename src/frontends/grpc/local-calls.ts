import type { Caller } from '../../registry/api/types.ts';
import { RollcallError } from '../../domain/errors.ts';
import type { CallContext, EndingCall, UnaryMethod } from './call-context.ts';
import { toCallerError } from './call-context.ts';
import type { MethodName } from './observer.ts';

/** Makes unary calls for the other front ends of this member, with the same checks and metrics as over gRPC. */
export class LocalCalls {
  readonly #context: CallContext;
  readonly #methods: ReadonlyMap<MethodName, UnaryMethod<unknown>>;

  constructor(context: CallContext, methods: ReadonlyMap<MethodName, UnaryMethod<unknown>>) {
    this.#context = context;
    this.#methods = methods;
  }

  /** @param request The encoded message of the method. Rejects with RollcallError. */
  async run(name: string, request: Uint8Array, caller: Caller, call: EndingCall): Promise<Uint8Array> {
    const method = this.#methods.get(name as MethodName);
    if (method === undefined) throw new RollcallError('UNKNOWN_METHOD', `there is no unary method ${name}`);
    const { clock, observer } = this.#context;
    const startedMs = clock.monotonicMs();
    const ended = (outcome: 'OK' | RollcallError['code']): void =>
      observer.callEnded(method.name, outcome, clock.monotonicMs() - startedMs);
    try {
      const response = method.render(await method.run(request, caller, call));
      ended('OK');
      return response;
    } catch (thrown) {
      const error = toCallerError(this.#context, thrown);
      ended(error.code);
      throw error;
    }
  }
}
