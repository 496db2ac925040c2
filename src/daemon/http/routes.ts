import type { IncomingMessage } from 'node:http';
import type { RollcallError } from '../../base/errors.ts';

/** What an HTTP port answers to a request. */
export interface Page {
  readonly status: number;
  readonly contentType: string;
  /** Pieces are made as fast as the client reads them. */
  readonly body: string | Uint8Array | AsyncIterable<string>;
  readonly headers?: Readonly<Record<string, string>>;
  /** Called once when the response is sent or its connection is closed, even if the body was never read. */
  readonly onClosed?: () => void;
}

/** A path of an HTTP port. */
export interface Route {
  readonly path: string;
  /** It answers all paths that begin like this. */
  readonly isPrefix?: boolean;
  /** Default: GET and HEAD. */
  readonly methods?: readonly string[];
  /** What is there, for the list that an unknown path gets. */
  readonly text: string;
  /** Throws RollcallError to refuse the request. */
  readonly answer: (request: IncomingMessage) => Page | Promise<Page>;
  /** How it tells a refusal; undefined: the error is no refusal. Default: as text. */
  readonly refusal?: (error: RollcallError) => Page | undefined;
  /**
   * Who needs no token if they call the member by a host name that it does not know: `anybody`, since no right is at
   * stake; or `programs`, that is whoever does not look like a page in a browser. Default: nobody.
   */
  readonly byAnyName?: 'anybody' | 'programs';
  /** Where a token is, if not in the header `Authorization`. */
  readonly tokenOf?: (request: IncomingMessage) => string | undefined;
}

/** Describes the JSON interface. */
export const documentPath = '/api/v1/openapi.json';

export const jsonType = 'application/json; charset=utf-8';
export const textType = 'text/plain; charset=utf-8';
