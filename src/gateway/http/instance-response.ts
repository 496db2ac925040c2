import { type ClientRequest, type IncomingMessage, request as sendPlainly } from 'node:http';
import { request as sendSecurely } from 'node:https';
import type { Clock } from '../../base/clock.ts';
import type { CalledEndpoint } from '../../client/mutual-tls/mutual-tls.ts';
import { answerHeadBytesMax } from '../../client/resolve/forgiving-socket.ts';
import { whenConnected } from '../connected.ts';
import { confirmHost, hostOf, lookUpHost } from '../container-addresses.ts';
import { forHttp1, type Headers } from '../header-fields.ts';
import { type Forwarded, headersFor } from '../headers.ts';
import { httpOptions, instanceTls } from './instance-tls.ts';

/** An instance's response, whose body may still be streaming. */
export interface StreamingResponse {
  readonly status: number;
  readonly type: string;
  readonly body: AsyncIterable<Buffer>;
}

/** Sends the request to one instance. Rejects if there is no response. */
export type Send = (endpoint: CalledEndpoint) => Promise<StreamingResponse>;

/** Prepares an abortable request with this body. Rejects with Problem if no instance could accept it. */
export type Prepare = (body: Buffer, signal: AbortSignal) => Promise<Send>;

/** An incoming request that fans out to many instances. */
export interface SharedCall extends Forwarded {
  readonly request: IncomingMessage;
  readonly path: string;
}

export function overHttp(service: string, call: SharedCall, clock: Clock): Prepare {
  const { path, request } = call;
  const { method = 'GET' } = request;
  const send = (endpoint: CalledEndpoint, body: Buffer, signal: AbortSignal): Promise<StreamingResponse> => {
    const { port, protocol, tls: mutual } = endpoint;
    const headers = forHttp1(headersWith(body, headersFor(request, endpoint, call)), request.rawHeaders);
    // Use a new connection: an idle one may be closing, and this request cannot be retried elsewhere.
    const own = { setHost: false, agent: false, maxHeaderSize: answerHeadBytesMax } as const;
    const options = { ...own, host: hostOf(endpoint), lookup: lookUpHost, port, method, path, headers, signal };
    return new Promise((resolve, reject) => {
      const tls = mutual ? httpOptions(mutual) : protocol === 'https' && instanceTls(service, call);
      const upstream = tls ? sendSecurely({ ...options, ...tls }) : sendPlainly(options);
      const begin = (error: Error | null): void => (error ? void upstream.destroy(error) : endWith(upstream, body));
      whenConnected(upstream, clock, () => confirmHost(options.host, begin), mutual !== undefined);
      upstream.on('error', reject);
      upstream.once('response', (response) => {
        // The reader of the body gets this error as well.
        response.on('error', () => undefined);
        const { headers: own, statusCode: status = 0 } = response;
        resolve({ status, type: own['content-type'] ?? '', body: bodyOf(response) });
      });
    });
  };
  return (body, signal) => Promise.resolve((endpoint) => send(endpoint, body, signal));
}

/** With `end(body)`, Node would know the length early, and decode Content-Disposition; see `forHttp1`. */
export function endWith(upstream: ClientRequest, body: Buffer): void {
  if (body.length > 0) upstream.write(body);
  upstream.end();
}

async function* bodyOf(response: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void, undefined> {
  try {
    yield* response;
  } catch (error) {
    throw new Error(`its response was interrupted: ${(error as Error).message}`, { cause: error });
  }
}

function headersWith(body: Buffer, headers: Headers): Headers {
  // The responses are embedded in one JSON document.
  headers['accept-encoding'] = 'identity';
  delete headers['trailer'];
  return framed(headers, body);
}

/** The caller's Content-Length is gone if `Connection` names it, and Node does not frame the body of a GET itself. */
export function framed(headers: Headers, body: Buffer): Headers {
  if (body.length > 0) headers['content-length'] = `${body.length}`;
  return headers;
}
