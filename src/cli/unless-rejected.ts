import { ClientError } from '../client/client-error.ts';

/** For an optional request: older members may not know it, and a caller may have the permission to change but not to read. */
export function unlessRejected<Result>(request: Promise<Result>): Promise<Result | undefined> {
  return request.catch(ignoreRejection);
}

export function ignoreRejection(error: unknown): undefined {
  if (!(error instanceof ClientError)) throw error;
}
