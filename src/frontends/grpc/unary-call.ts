import type { sendUnaryData, ServerUnaryCall, UntypedServiceImplementation } from '@grpc/grpc-js';
import { responseLimits, tooManyResponses } from '../../registry/api/response-limits.ts';
import type { Caller } from '../../registry/api/types.ts';
import { anonymous } from '../../registry/auth/identity.ts';
import { must } from '../../base/assert.ts';
import type { CallSpan, SpanSource } from '../../base/call-span.ts';
import { RollcallError } from '../../base/errors.ts';
import { quotaKeyOf } from '../../base/limits/shared-quota.ts';
import type { CallContext } from './call-context.ts';
import { callerUntilDeadline, msLeft, outcomeOf, toCallerError } from './call-context.ts';
import { asBuffer } from './method-table.ts';
import type { MethodName } from './observer.ts';
import { callStatusOf } from './status-errors.ts';

/** For methods that wait: whether the caller has left. */
export interface EndingCall {
  on(event: 'cancelled', listener: () => void): unknown;
}

/** One unary method: from bytes to bytes. Each part may throw RollcallError. */
export interface UnaryMethod<Request, Answer> {
  readonly name: MethodName;
  parse(bytes: Uint8Array, caller: Caller): Request;
  run(request: Request, caller: Caller, call: EndingCall): Promise<Answer>;
  render(answer: Answer): Uint8Array;
}

export type UnaryHandler = (call: ServerUnaryCall<Buffer, Buffer>, callback: sendUnaryData<Buffer>) => void;

/**
 * The handler of a unary method. Does no work for a call that is already over: ignores a cancelled one, and
 * refuses one past its deadline with DEADLINE.
 */
export function unaryHandler<Request, Answer>(
  context: CallContext,
  method: UnaryMethod<Request, Answer>,
): UnaryHandler {
  context.onUnary?.(method as UnaryMethod<unknown, unknown>);
  return (call, callback) => {
    const startedMs = context.clock.monotonicMs();
    let span: CallSpan | undefined;
    const record = (error: RollcallError | undefined): void => {
      const outcome = outcomeOf(context, call, error);
      context.observer.callEnded(method.name, outcome, context.clock.monotonicMs() - startedMs);
      span?.set({ 'rpc.status_code': outcome });
      span?.end(outcome === 'OK' ? undefined : (error?.reason ?? outcome));
    };
    const fail = (thrown: unknown): void => {
      const error = toCallerError(context, thrown);
      record(error);
      callback(callStatusOf(error));
    };
    const succeed = (answer: Answer, caller: Caller): void => {
      const bytes = method.render(answer);
      if (bytes.length > responseLimits.smallBytesMax) holdUntilSent(context, call, caller, bytes.length);
      record(undefined);
      callback(null, asBuffer(bytes));
    };
    if (call.cancelled) {
      record(undefined);
      return;
    }
    const handle = (): void => {
      try {
        refuseLate(context, call);
        let caller = callerUntilDeadline(context, call);
        span = context.spans && spanOf(context.spans, call, caller);
        if (span !== undefined) caller = { ...caller, span };
        method
          .run(method.parse(call.request, caller), caller, call)
          .then((answer) => succeed(answer, caller))
          .catch(fail);
      } catch (thrown) {
        fail(thrown);
      }
    };
    const prepared = context.callers?.prepare(call);
    if (prepared === undefined) handle();
    else prepared.then(handle).catch(fail);
  };
}

/** Throws OVERLOADED if the caller already has the largest share of the unread responses. */
function holdUntilSent(
  { disconnect, responseBytes }: CallContext,
  call: ServerUnaryCall<Buffer, Buffer>,
  caller: Caller,
  bytes: number,
): void {
  if (responseBytes === undefined || call.cancelled) return;
  // A status would wait behind the unread bytes.
  const holding = responseBytes.acquire(quotaKeyOf(caller), () => disconnect?.(caller.origin), bytes);
  if (holding === undefined) throw tooManyResponses();
  // This comes at the end of every call.
  call.on('cancelled', () => holding.release());
}

/** Members begin no trace: most of their calls are routine, and nobody would look at them. */
function spanOf(spans: SpanSource, call: ServerUnaryCall<Buffer, Buffer>, { actor }: Caller): CallSpan | undefined {
  const [traceparent] = call.metadata.get('traceparent');
  if (traceparent === undefined) return undefined;
  const name = call.getPath().slice(1);
  const span = spans.begin({
    name,
    traceparent,
    tracestate: call.metadata.get('tracestate'),
    isKnown: actor !== anonymous,
  });
  if (span?.isRecording !== true) return undefined;
  span.set({ 'rpc.system.name': 'grpc', 'rpc.method': name, 'rollcall.caller': actor });
  return span;
}

/** How the request of a use case is parsed, and its answer rendered. */
type Codec<Request, Answer> = readonly [
  parse: UnaryMethod<Request, Answer>['parse'],
  render: UnaryMethod<Request, Answer>['render'],
];
type UseCase<Request, Answer> = (request: Request, caller: Caller) => Promise<Answer>;
type Codecs<Api> = {
  readonly [Name in keyof Api]?: Api[Name] extends UseCase<infer Request, infer Answer>
    ? Codec<Request, Answer>
    : never;
};

/**
 * Handlers of the methods that are named as their use cases, with a capital letter: each parses, calls, renders.
 *
 * @param prefix Of their names in metrics and rights, which all services share.
 */
export function unaryHandlers<Api>(
  context: CallContext,
  api: Api,
  codecs: Codecs<Api>,
  prefix = '',
): UntypedServiceImplementation {
  const useCases = api as Readonly<Record<string, UseCase<unknown, unknown>>>;
  const handlers: Record<string, UnaryHandler> = {};
  for (const [useCase, [parse, render]] of Object.entries(codecs as Record<string, Codec<unknown, unknown>>)) {
    const method = `${useCase.charAt(0).toUpperCase()}${useCase.slice(1)}`;
    const run: UseCase<unknown, unknown> = (request, caller) =>
      must(useCases[useCase], useCase).call(useCases, request, caller);
    handlers[method] = unaryHandler(context, { name: `${prefix}${method}` as MethodName, parse, run, render });
  }
  return handlers;
}

/** After a stall of the event loop, the timer of the deadline may be late: check it before starting any work. */
function refuseLate(context: CallContext, call: ServerUnaryCall<Buffer, Buffer>): void {
  if (msLeft(context, call) > 0) return;
  throw new RollcallError('DEADLINE', 'the deadline passed before the member handled the call; nothing was done');
}
