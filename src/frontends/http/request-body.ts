import type { IncomingMessage } from 'node:http';

/** @param tooLarge Creates the error for an oversized body. The client still receives a response. */
export async function readBody(request: IncomingMessage, bytesMax: number, tooLarge: () => Error): Promise<Buffer> {
  const parts: Buffer[] = [];
  let bytes = 0;
  // By default, leaving the loop would end the connection before the response.
  for await (const part of request.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
    bytes += part.length;
    if (bytes > bytesMax) throw tooLarge();
    parts.push(part);
  }
  return Buffer.concat(parts);
}
