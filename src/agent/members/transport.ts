import http, { type ClientRequest, type IncomingHttpHeaders, type IncomingMessage } from 'node:http';
import https from 'node:https';
import { checkServerName } from '../../base/net/server-name.ts';
import { memberIn } from '../../domain/security/certificate-names.ts';
import { agentLimits } from '../limits.ts';

export interface MemberRequest {
  readonly method: string;
  /** With the query, after `/v1/`. */
  readonly path: string;
  /** A program's token, which may be empty. Undefined: the agent calls with its own credentials. */
  readonly token: string | undefined;
  readonly body?: Buffer;
}

export interface MemberResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
  /** The remainder of a body above `bufferedBytesMax`. */
  readonly rest?: IncomingMessage;
}

export const ok: MemberResponse = { status: 200, headers: {}, body: Buffer.alloc(0) };

/** Also false for an error response, which does not report the leader. */
export function hasLeader({ headers }: MemberResponse): boolean {
  return headers['x-consul-knownleader'] === 'true';
}

export interface Attempt extends MemberRequest {
  readonly signal: AbortSignal;
  /** If set, the body is held back until the member requests it. Before this call, the request has no effect. */
  readonly onSent?: (() => void) | undefined;
}

export interface Transport {
  send(member: URL, attempt: Attempt): Promise<MemberResponse>;
  close(): void;
}

export interface Credentials {
  readonly token: string;
  /** These three are PEM text. */
  readonly ca?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
}

/** Below the members' keep-alive timeout. */
const pooling = { keepAlive: true, maxFreeSockets: 8, timeout: 10_000 };

/** Sends one request to one member. */
export class HttpTransport implements Transport {
  readonly #plain = new http.Agent(pooling);
  /** Keeps connections with different certificates apart. */
  readonly #secure = new https.Agent({
    ...pooling,
    // As in the client library, a member's certificate is valid at any address.
    checkServerIdentity: (host, found) =>
      memberIn(found.subjectaltname) === undefined ? checkServerName(host, found) : undefined,
  });
  readonly #headers: Readonly<Record<string, string>>;
  readonly #credentials: () => Credentials;

  constructor(headers: Readonly<Record<string, string>>, credentials: () => Credentials) {
    this.#headers = headers;
    this.#credentials = credentials;
  }

  async send(member: URL, attempt: Attempt): Promise<MemberResponse> {
    const { body, onSent } = attempt;
    const request = this.#open(member, attempt);
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request.on('response', resolve).on('error', reject);
      if (onSent === undefined) request.end(body);
      else request.once('continue', onSent).once('continue', () => request.end(body));
    });
    const { headers, socket, statusCode: status = 500 } = response;
    const chunks: Buffer[] = [];
    let bytes = 0;
    for await (const chunk of response.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
      chunks.push(chunk);
      bytes += chunk.length;
      if (bytes > agentLimits.bufferedBytesMax) return { status, headers, body: Buffer.concat(chunks), rest: response };
    }
    // A member that rejects a body stops reading it, so the connection cannot serve another request.
    if (status === 413 || !request.writableEnded) socket.destroy();
    return { status, headers, body: Buffer.concat(chunks) };
  }

  close(): void {
    this.#plain.destroy();
    this.#secure.destroy();
  }

  #open(member: URL, { method, onSent, path, signal, token }: Attempt): ClientRequest {
    const { ca, cert, key, token: ownToken } = this.#credentials();
    const headers = {
      'x-consul-token': token ?? ownToken,
      ...this.#headers,
      ...(onSent === undefined ? {} : { expect: '100-continue', 'transfer-encoding': 'chunked' }),
    };
    const options = { method, path: `/v1/${path}`, headers, signal };
    if (member.protocol === 'http:') return http.request(member, { agent: this.#plain, ...options });
    // A program without a token must not inherit the identity of the agent's certificate.
    return https.request(member, {
      agent: this.#secure,
      ca,
      ...options,
      ...(token === undefined ? { cert, key } : {}),
    });
  }
}
