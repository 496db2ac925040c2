import { must, unreachable } from '../../../../src/base/assert.ts';
import type { Operation } from '../linearizability/types.ts';
import type { FolderInput } from './folder-model.ts';
import { type ConsulCall, type ConsulResponse, keyNames, type KeyStep, type ServiceRequest } from './types.ts';

/** After this time, `session/destroy` responds even if the keys of the session are not free yet. */
const destroyWaitMs = 5_000;

/** Splits calls into the atomic operations that must be linearizable. */
export class ConsulHistory {
  readonly folders: Operation<FolderInput, ConsulResponse>[] = [];
  readonly services: Operation<ServiceRequest, ConsulResponse>[] = [];
  readonly #clockRateMax: number;
  /** By session. */
  readonly #deletesKeys = new Map<string, boolean>();

  constructor(clockRateMax: number) {
    this.#clockRateMax = clockRateMax;
  }

  add(call: ConsulCall): void {
    const { request, response } = call;
    if (!('mode' in request)) return this.#add(call);
    const { blocking, mode } = request;
    // A blocking query takes a read barrier only with `?consistent`.
    if (response === undefined || mode === 'stale' || (blocking !== undefined && mode !== 'consistent')) return;
    // An unchanged index states that nothing has changed until the wait was over.
    const waitedMs = blocking !== undefined && blocking.index === response.index ? blocking.waitMs : 0;
    const timeoutMs = call.startMs + waitedMs / this.#clockRateMax;
    this.#add(timeoutMs + 1 <= call.endMs ? { ...call, startMs: timeoutMs } : call);
  }

  #add(call: ConsulCall): void {
    const { request, response } = call;
    const addSteps = (...steps: KeyStep[]): void => void this.folders.push(operationOf(call, { kind: 'steps', steps }));
    switch (request.kind) {
      case 'write':
        return addSteps(request.step);
      case 'txn':
        return addSteps(...request.steps);
      case 'get':
        return addSteps({ verb: 'get-or-empty', key: request.key });
      case 'list':
        return addSteps(...keyNames.map((key) => ({ verb: 'get-or-empty', key }) as const));
      case 'delete-tree':
        for (const key of keyNames) addSteps({ verb: 'delete', key });
        return;
      case 'create-session': {
        if (response?.session === undefined) return;
        this.#deletesKeys.set(response.session, request.behavior === 'delete');
        // Nobody renews it, so it may expire at any time after twice its TTL.
        const startMs = call.startMs + (2 * request.ttlMs) / this.#clockRateMax;
        if (request.ttlMs > 0) this.#endSession({ ...call, startMs, response: undefined }, response.session);
        return;
      }
      case 'destroy-session':
        return this.#endSession(call, request.session);
      case 'get-session':
        this.folders.push(operationOf(call, { kind: 'get-session', session: request.session }));
        return;
      case 'register':
      case 'deregister':
      case 'update-check':
      case 'health':
        this.services.push(operationOf(call, request));
        return;
      default:
        return unreachable(request);
    }
  }

  #endSession(call: ConsulCall, session: string): void {
    const deletes = must(this.#deletesKeys.get(session), `session ${session}`);
    const mayHaveTimedOut = (call.endMs - call.startMs) * this.#clockRateMax >= destroyWaitMs;
    const freeing = mayHaveTimedOut ? { ...call, response: undefined } : call;
    this.folders.push(operationOf(call, { kind: 'end-session', session }));
    for (const key of keyNames) this.folders.push(operationOf(freeing, { kind: 'free', session, key, deletes }));
  }
}

function operationOf<const Input>(call: ConsulCall, input: Input): Operation<Input, ConsulResponse> {
  const { client, endMs, member, response, startMs, target } = call;
  // A request needs time to arrive, so it does not overlap one that ended at the moment when it was sent.
  const start = (Math.round(startMs * 1_000) + 1) / 1_000;
  const end = response === undefined ? Infinity : Math.round(endMs * 1_000) / 1_000;
  return { client: `${client} at ${member}`, key: target, start, end, input, output: response };
}

export function callText({ client, error, member, request, response, startMs, target }: ConsulCall): string {
  const outcome = response === undefined ? error : JSON.stringify(response);
  return `${client} at ${member} since ${startMs.toFixed(1)} ms: ${target} ${JSON.stringify(request)} -> ${outcome}`;
}
