import { ClientError } from '../client/client-error.ts';

/** For a request that a command can do without. */
export function unlessRejected<Result>(request: Promise<Result>): Promise<Result | undefined> {
  return request.catch(ignoreRejection);
}

export function ignoreRejection(error: unknown): undefined {
  if (!(error instanceof ClientError)) throw error;
}
