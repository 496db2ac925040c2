import { RollcallError } from '../../../domain/errors.ts';
import { jsonType, type Page, textType } from '../../../daemon/http/routes.ts';
import { type ConsulResponse, type ConsulRequest, PlainText } from '../request.ts';
import { wideJson } from '../json-text.ts';
import { chunkLength, LazyJson, plainJson } from './lazy-json.ts';

/**
 * Encodes the body of a response. A large one becomes a stream, which ends `asked.work` once it is sent.
 *
 * @param authorize Called before each chunk: a client may read for a long time.
 */
export async function encodedBody(
  { body, isWide = false, status }: ConsulResponse,
  request: ConsulRequest,
  authorize: () => void,
): Promise<Pick<Page, 'body' | 'contentType'>> {
  // Consul sends no body for a missing key, or for most writes.
  if (body === undefined || status === 404) return { contentType: textType, body: '' };
  if (body instanceof PlainText) return { contentType: textType, body: body.text };
  if (body instanceof Uint8Array) return { contentType: 'application/octet-stream', body };
  const isPretty = request.parameters.has('pretty');
  const stringify = isWide ? wideJson : plainJson;
  const chunks = body instanceof LazyJson ? body.chunks(request.work, isPretty, stringify) : body;
  if (!isChunks(chunks)) {
    return { contentType: jsonType, body: isPretty ? `${stringify(body, 4)}\n` : stringify(body, undefined) };
  }
  // An error in the first chunk can still become the status of the response.
  const { value: first = '' } = await chunks.next();
  if (first.length < chunkLength || request.request.method === 'HEAD') return { contentType: jsonType, body: first };
  return { contentType: jsonType, body: streamed(first, chunks, request, authorize) };
}

async function* streamed(
  first: string,
  rest: AsyncIterable<string>,
  { request, work }: ConsulRequest,
  authorize: () => void,
): AsyncGenerator<string> {
  // The status was already sent, so closing the connection is the only way to signal an incomplete response.
  const stop = work.onEnd(() => request.socket.destroy());
  try {
    yield first;
    for await (const chunk of rest) {
      authorize();
      yield chunk;
    }
    stop();
  } catch (error) {
    if (!work.signal.aborted && !(error instanceof RollcallError)) throw error;
  } finally {
    work.end();
  }
}

function isChunks(body: unknown): body is AsyncGenerator<string, undefined> {
  return typeof body === 'object' && body !== null && Symbol.asyncIterator in body;
}
