import type { ServerResponse } from 'node:http';
import type { Dispatcher } from 'undici';
import { forHttp1, forHttp2, type Headers, type RawHeaders } from '../header-fields.ts';

interface ResponseHead {
  readonly status: number;
  /** The reason phrase, which Undici has decoded as UTF-8. */
  readonly text: string;
  readonly headers: Headers;
  readonly raw: RawHeaders;
}

/** Throws if the caller's protocol cannot carry the head. The response can then still be used for an error. */
export function writeHead(response: ServerResponse, { headers, raw, status, text }: ResponseHead): void {
  const { httpVersion, httpVersionMajor, method } = response.req;
  const own = response.getHeaders();
  // Node would encode the whole head as UTF-8.
  delete headers['expect'];
  try {
    if (httpVersionMajor !== 1) return void response.writeHead(status, forHttp2(headers));
    const hasBody = method !== 'HEAD' && status !== 204 && status !== 304;
    // Only a chunked body has trailers.
    if (!hasBody || httpVersion !== '1.1' || headers['content-length'] !== undefined) delete headers['trailer'];
    const phrase = text.includes('\uFFFD') ? undefined : Buffer.from(text).toString('latin1');
    response.writeHead(status, phrase, forHttp1(headers, raw));
  } catch (error) {
    for (const name of response.getHeaderNames()) response.removeHeader(name);
    for (const [name, value = ''] of Object.entries(own)) response.setHeader(name, value);
    if (httpVersionMajor === 1) response.statusMessage = '';
    throw error;
  }
}

/** Sends the head before the body. `flushHeaders` would encode it as UTF-8. */
export function flushHead(response: ServerResponse): void {
  if (response.req.httpVersionMajor === 1) response.write('', 'latin1');
}

export function rawOf(fields: Dispatcher.DispatchController['rawHeaders']): RawHeaders {
  return ((fields ?? []) as Buffer[]).map((each) => each.toString('latin1'));
}
