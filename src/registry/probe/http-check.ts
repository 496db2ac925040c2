import type { Duplex } from 'node:stream';
import { type HttpDetails, type ProbeTarget, remarks } from '../health/probe.ts';
import { authorityOf } from './authority-header.ts';
import { failures } from './failures.ts';

/** Limit on the bytes received before the final status. */
const bytesMax = 16 * 1024;
const statusLine = /^HTTP\/1\.\d (\d{3})[ \r\n]/;
const statusLineBytes = 13;
/** Interim responses, such as 103 (Early Hints), precede the final one. */
const interimResponses = /^(?:HTTP\/1\.\d 1(?!01)\d\d[ \r\n][^]*?\r\n\r\n)+/;

/** Sends a check's request and reads only the response status. node:http would take nearly twice the CPU time. */
export function checkHttp(
  connection: Duplex,
  target: ProbeTarget,
  end: (failure: number, details?: HttpDetails) => void,
): void {
  let text = '';
  let bytes = 0;
  connection.on('data', (chunk: Buffer) => {
    bytes += chunk.length;
    text = (text + chunk.toString('latin1', 0, bytesMax)).replace(interimResponses, '');
    const [, status] = statusLine.exec(text) ?? [];
    const mayFollow = status === undefined ? mayBecomeStatus(text) : isInterim(status);
    if (mayFollow && bytes < bytesMax) return;
    if (mayFollow || status === undefined) end(failures.protocol);
    else if (target.redirects !== 'follow' || !/^30[12378]$/.test(status)) {
      const failure = resultOf(Number(status), target);
      end(failure, failure === failures.status ? { httpStatus: Number(status) } : {});
    } else {
      const [head = '', body] = text.split(/(?<=\n)\r?\n/, 2);
      const location = /\nlocation:([^\n]*)\n/i.exec(head)?.[1]?.trim();
      if (location) end(failures.status, { redirect: { status: Number(status), location } });
      else if (body !== undefined || bytes >= bytesMax) end(failures.status);
    }
  });
  connection.write(requestFor(target));
}

function resultOf(status: number, { redirects }: ProbeTarget): number {
  if (redirects !== undefined && status === 429) return remarks.tooManyRequests;
  return status >= 200 && status < (redirects === undefined ? 400 : 300) ? failures.none : failures.status;
}

function requestFor(target: ProbeTarget): Buffer {
  const { headers, method } = target;
  const body = Buffer.from(target.body);
  const replaced = new Set(headers.map(([name]) => name.toLowerCase()));
  const lines = [`${method} ${pathOf(target)} HTTP/1.1`, `Host: ${authorityOf(target)}`];
  if (!replaced.has('user-agent')) lines.push('User-Agent: rollcall-check');
  if (!replaced.has('accept')) lines.push('Accept: */*');
  for (const [name, value] of headers) lines.push(`${name}: ${value}`);
  // Some servers reject any other method without a length.
  if (body.length > 0 || (method !== 'GET' && method !== 'HEAD')) lines.push(`Content-Length: ${body.length}`);
  lines.push('Connection: close');
  return Buffer.concat([Buffer.from(`${lines.join('\r\n')}\r\n\r\n`, 'latin1'), body]);
}

/** 101 would switch to another protocol, which was not requested. */
function isInterim(status: string): boolean {
  return status.startsWith('1') && status !== '101';
}

function mayBecomeStatus(text: string): boolean {
  return text.length < statusLineBytes && 'HTTP/1.'.startsWith(text.slice(0, 7));
}

/** Members below feature level 6 store any path: characters that are invalid in a request line are escaped. */
function pathOf({ path }: ProbeTarget): string {
  const escaped = path.replace(/[^!-~]+/g, (part) => Buffer.from(part).toString('hex').replace(/../g, '%$&'));
  return escaped.startsWith('/') ? escaped : `/${escaped}`;
}
