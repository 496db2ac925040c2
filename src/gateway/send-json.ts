import { type ServerResponse, STATUS_CODES } from 'node:http';
import { writeExactly } from './grpc/exact-json.ts';
import type { Problem } from './problem.ts';

/** @param json May hold numbers preserved by `parseExactly`. */
export function jsonBody(json: unknown): Buffer {
  return Buffer.from(`${writeExactly(json)}\n`);
}

export function send(response: ServerResponse, status: number, type: string, body: Buffer): void {
  response.writeHead(status, { 'content-type': type, 'content-length': body.length }).end(body);
}

/** Sends RFC 9457 problem details. */
export function sendProblem(response: ServerResponse, problem: Problem): void {
  const { headers, message, more, status } = problem;
  for (const [name, value] of Object.entries(headers)) response.setHeader(name, value);
  const body = jsonBody({ title: STATUS_CODES[status], status, detail: message, ...more });
  send(response, status, 'application/problem+json', body);
}
