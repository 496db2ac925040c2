import type { IncomingHttpHeaders } from 'node:http';
import type { Arrival } from './backend.ts';
import { messageOf } from './waiting.ts';

export interface Outcome {
  /** Each attempt that reached a backend. */
  readonly arrivals: readonly Arrival[];
  /** What the caller reported. Undefined: success. */
  readonly error: string | undefined;
}

const idHeader = 'scenario-call';

/** Assigns the requests that arrive at backends to the calls that caused them. */
export class Arrivals {
  readonly #lists = new Map<string, Arrival[]>();
  #lastId = 0;

  record(headers: IncomingHttpHeaders, arrival: Arrival): void {
    const key = headers[idHeader] ?? /^grpc-[a-z]+/.exec(headers['user-agent'] ?? '')?.[0];
    this.#lists.get(String(key))?.push(arrival);
  }

  /** Makes one call, which must send the given headers. */
  async track(call: (headers: Record<string, string>) => Promise<void>): Promise<Outcome> {
    const id = String(++this.#lastId);
    const arrivals = this.collect(id);
    const error = await call({ [idHeader]: id }).then(() => undefined, messageOf);
    this.#lists.delete(id);
    return { arrivals, error };
  }

  /** Returns a growing list of the arrivals with this call id, or else with this user agent, such as `grpc-go`. */
  collect(key: string): Arrival[] {
    const list: Arrival[] = [];
    this.#lists.set(key, list);
    return list;
  }
}
