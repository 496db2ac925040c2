import type { IncomingMessage } from 'node:http';
import type { RollcallError } from '../../domain/errors.ts';

/** An HTTP response. */
export interface Page {
  readonly status: number;
  readonly contentType: string;
  /** Chunks of an iterable are produced only as fast as the client reads them. */
  readonly body: string | Uint8Array | AsyncIterable<string>;
  readonly headers?: Readonly<Record<string, string>>;
  /** Called once when the response is sent or its connection is closed, even if the body was never read. */
  readonly onClosed?: () => void;
}

/** A path of an HTTP port. */
export interface Route {
  readonly path: string;
  /** The route matches every path with this prefix. */
  readonly isPrefix?: boolean;
  /** Default: GET and HEAD. */
  readonly methods?: readonly string[];
  /** Description for the list of routes in a 404 response. */
  readonly text: string;
  /** Throws RollcallError to reject the request. */
  readonly respond: (request: IncomingMessage) => Page | Promise<Page>;
  /** Renders a rejection, or returns undefined for an internal error. Default: plain text. */
  readonly rejection?: (error: RollcallError) => Page | undefined;
  /**
   * Who may use an unknown host name without a token: `anybody`, for routes that need no permission, or `programs`,
   * meaning callers that do not look like a browser page. Default: nobody.
   */
  readonly byAnyName?: 'anybody' | 'programs';
  /** Extracts a token that is not in the `Authorization` header. */
  readonly tokenOf?: (request: IncomingMessage) => string | undefined;
}

/** Path of the OpenAPI document for the JSON API. */
export const documentPath = '/api/v1/openapi.json';

export const jsonType = 'application/json; charset=utf-8';
export const textType = 'text/plain; charset=utf-8';
