// When a call that failed may go to another instance.

export const retryBounds = {
  /** Instances that one call may try. */
  attemptsMax: 3,
  /** How long an instance may take to accept a connection: a host that is gone does not answer at all. */
  connectMsMax: 1_000,
} as const;

const idempotentMethods = new Set(['GET', 'HEAD', 'OPTIONS', 'TRACE', 'PUT', 'DELETE']);
/** The instance, or a proxy before it, could not take the call. */
const unavailable = new Set([502, 503, 504]);

/** Repeating the call has the same effect as one call. */
export function isIdempotent(method: string, hasIdempotencyKey: boolean): boolean {
  return hasIdempotencyKey || idempotentMethods.has(method.toUpperCase());
}

export function isUnavailable(status: number): boolean {
  return unavailable.has(status);
}

/** Calls that pay for one retry. */
const price = 5;
const savedAtStart = 10 * price;
const savedMax = 100 * price;

/** Lets one call in five be retried, so that retries cannot multiply the load of a service that is in trouble. */
export class RetryBudget {
  #saved = savedAtStart;

  called(): void {
    this.#saved = Math.min(savedMax, this.#saved + 1);
  }

  /** Takes one retry, if there is one. */
  take(): boolean {
    if (this.#saved < price) return false;
    this.#saved -= price;
    return true;
  }
}
