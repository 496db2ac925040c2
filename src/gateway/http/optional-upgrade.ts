import type { IncomingMessage } from 'node:http';

/** Other versions of HTTP itself. Java's standard client offers one with each call. */
const versionsOfHttp = /^(?:h2c|http\/[\d.]+|tls\/[\d.]+)$/i;
const ofOffer: ReadonlySet<string> = new Set(['upgrade', 'http2-settings']);

/** Whether the upgrade is optional, so that a normal response will do (RFC 9110, 7.8). */
export function isOptionalUpgrade({ headers }: IncomingMessage): boolean {
  // An unknown length would leave unclear where the other protocol begins.
  if (headers['transfer-encoding'] !== undefined) return true;
  return (headers.upgrade ?? '').split(',').every((each) => versionsOfHttp.test(each.trim()));
}

/** Rebuilds the request head without the upgrade headers. */
export function headWithoutUpgrade({ httpVersion, method, rawHeaders, url }: IncomingMessage): Buffer {
  const lines = [`${method} ${url} HTTP/${httpVersion}`];
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const [name = '', value = ''] = [rawHeaders[i], rawHeaders[i + 1]];
    if (ofOffer.has(name.toLowerCase())) continue;
    lines.push(`${name}: ${name.toLowerCase() === 'connection' ? otherOptions(value) : value}`);
  }
  return Buffer.from([...lines, '', ''].join('\r\n'), 'latin1');
}

function otherOptions(connection: string): string {
  const options = connection.split(',').map((each) => each.trim());
  return options.filter((each) => !ofOffer.has(each.toLowerCase())).join(', ');
}
