import http, { type IncomingMessage } from 'node:http';
import https from 'node:https';
import { httpCheckOptions } from '../../daemon/net/local-checks.ts';
import { nodeLimits } from '../../frontends/consul/agent-protocol.ts';
import type { Fields } from '../../frontends/consul/body.ts';
import { messageOf } from '../log.ts';
import { InvalidTarget, type Probe } from './check-result.ts';
import { tlsOptionsOf } from './socket-probes.ts';

interface Hop {
  readonly url: URL;
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

const redirectsMax = 10;
const redirects: ReadonlySet<number> = new Set([301, 302, 303, 307, 308]);
/** Servers filter their access logs by Consul's user agent. */
const defaultHeaders = { 'user-agent': 'Consul Health Check', accept: 'text/plain, text/*, */*' };

/** As in Consul: 2xx passes, 429 warns, and redirects are followed. */
export function httpProbe(fields: Fields): Probe {
  const first = firstHop(fields);
  const tls = tlsOptionsOf(fields);
  const follows = !fields.flag('DisableRedirects');
  const send = ({ body, headers, method, url }: Hop, signal: AbortSignal): Promise<IncomingMessage> =>
    new Promise((resolve, reject) => {
      const length = body === '' ? {} : { 'content-length': Buffer.byteLength(body) };
      const options = { method, headers: { ...headers, ...length }, signal, ...httpCheckOptions, ...tls };
      const request = (url.protocol === 'https:' ? https : http).request(url, options, resolve);
      request.on('upgrade', (_, socket) => {
        socket.destroy();
        reject(new Error('101 Switching Protocols'));
      });
      request.on('error', reject).end(body);
    });
  return async (signal) => {
    for (let hop = first, count = 0; count < redirectsMax; count++) {
      const response = await send(hop, signal);
      const { headers, statusCode: code = 0, statusMessage = '' } = response;
      if (follows && redirects.has(code) && headers.location !== undefined) {
        response.destroy();
        hop = nextHop(hop, code, new URL(headers.location, hop.url));
        continue;
      }
      let text = '';
      for await (const chunk of response.setEncoding('utf8') as AsyncIterable<string>) {
        text += chunk;
        if (text.length >= nodeLimits.outputBytesMax) break;
      }
      // The password and the query may be secret, and every reader of the service sees the output.
      const target = `${first.method} ${first.url.origin}${first.url.pathname}`;
      const status = code >= 200 && code < 300 ? 'passing' : code === 429 ? 'warning' : 'critical';
      return { status, output: `HTTP ${target}: ${code} ${statusMessage} Output: ${text}` };
    }
    throw new Error(`stopped after ${redirectsMax} redirects`);
  };
}

function firstHop(fields: Fields): Hop {
  // Go reads `http://:8080` as this machine.
  const text = fields.text('HTTP').replace(/^(https?:\/\/)(?=:\d)/i, '$1localhost');
  if (!/^https?:\/\//i.test(text) || !URL.canParse(text)) {
    throw new InvalidTarget('Invalid check: HTTP must be a URL that begins with http:// or https://');
  }
  const given = fields.entries('Header').map(([name, values]) => {
    const value = [values].flat().join(', ');
    try {
      http.validateHeaderName(name);
      http.validateHeaderValue(name, value);
    } catch (error) {
      throw new InvalidTarget(`Invalid check: ${messageOf(error)}`);
    }
    return [name.toLowerCase(), value] as const;
  });
  const headers = { ...defaultHeaders, ...Object.fromEntries(given) };
  return { url: new URL(text), method: fields.text('Method') || 'GET', headers, body: fields.text('Body') };
}

function nextHop(hop: Hop, code: number, url: URL): Hop {
  const headers = url.hostname === hop.url.hostname ? hop.headers : defaultHeaders;
  return code >= 307 || hop.method === 'HEAD' ? { ...hop, url, headers } : { url, headers, method: 'GET', body: '' };
}
