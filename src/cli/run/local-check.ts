import { get as httpGet } from 'node:http';
import { get as httpsGet } from 'node:https';
import { connect, isIPv6 } from 'node:net';
import { Client, credentials, status } from '@grpc/grpc-js';
import { InvalidArgumentError } from 'commander';
import { unreachable } from '../../base/assert.ts';
import { encodeHealthRequest, grpcHealthPath, httpCheckOptions, isServing } from '../../daemon/net/local-checks.ts';
import { runScript, type Script } from './script-check.ts';

/** How to find out whether a process is healthy. */
export type Check = NetworkCheck | ({ readonly kind: 'script' } & Script);

/** `authority` replaces the host name that the request has. */
export type NetworkCheck =
  | { readonly kind: 'http'; readonly url: string; readonly authority?: string }
  | { readonly kind: 'tcp'; readonly host: string; readonly port: number }
  | {
      readonly kind: 'grpc';
      readonly host: string;
      readonly port: number;
      readonly service: string;
      readonly authority?: string;
    };

export interface CheckFailure {
  /** May contain a URL or a script's output, which can be secret. */
  readonly why: string;
  /** What all readers of the service may see, such as `status 503`. */
  readonly cause?: string | undefined;
}

/** `http://…`, `https://…`, `tcp://host:port`, `grpc://host:port` or `grpc://host:port/service`. */
export function parseCheck(text: string): NetworkCheck {
  const [, scheme] = /^([a-z]+):\/\//.exec(text) ?? [];
  if ((scheme === 'http' || scheme === 'https') && URL.canParse(text)) return { kind: 'http', url: text };
  const match = /^(tcp|grpc):\/\/(?:\[([^\]]+)\]|([^:[\]/\s]+)):(\d{1,5})(?:\/([\w.-]*))?$/.exec(text);
  const [, kind, bracketed, plain = '', portText = '', service = ''] = match ?? [];
  const port = Number(portText);
  const host = bracketed ?? plain;
  const wellFormed = host !== '' && port >= 1 && port <= 65_535 && (bracketed === undefined || isIPv6(bracketed));
  if (wellFormed && kind === 'grpc') return { kind, host, port, service };
  if (wellFormed && kind === 'tcp' && service === '') return { kind, host, port };
  throw new InvalidArgumentError(
    `"${text}" is invalid; write e.g. http://127.0.0.1:8080/healthz, tcp://127.0.0.1:5432 or grpc://127.0.0.1:50051.`,
  );
}

/** The target of the check, for messages. */
export function targetOf(check: Check): string {
  if (check.kind === 'script') return check.text;
  return check.kind === 'http' ? check.url : formatAddress(check);
}

/** Where it connects to. */
export function addressOf(check: NetworkCheck): { readonly host: string; readonly port: number } {
  if (check.kind !== 'http') return check;
  const { hostname, port, protocol } = new URL(check.url);
  const usualPort = protocol === 'https:' ? 443 : 80;
  return { host: hostname.replace(/^\[(.+)\]$/, '$1'), port: port === '' ? usualPort : Number(port) };
}

/**
 * Checks once. Resolves with undefined if the check passes, otherwise with the reason; never rejects. The signal ends a
 * script; the others end soon by themselves.
 */
export function runCheck(check: Check, timeoutMs: number, signal?: AbortSignal): Promise<CheckFailure | undefined> {
  switch (check.kind) {
    case 'http':
      return checkHttp(check, timeoutMs);
    case 'tcp':
      return checkTcp(check, timeoutMs);
    case 'grpc':
      return checkGrpc(check, timeoutMs);
    case 'script':
      return runScript(check, timeoutMs, signal).then((why) => (why === undefined ? undefined : { why }));
    default:
      return unreachable(check);
  }
}

/** 200 to 399 passes: a server that redirects works. */
function checkHttp(
  { authority, url }: Extract<Check, { kind: 'http' }>,
  timeoutMs: number,
): Promise<CheckFailure | undefined> {
  const get = url.startsWith('https:') ? httpsGet : httpGet;
  return new Promise((resolve) => {
    const signal = AbortSignal.timeout(timeoutMs);
    const ofStatus = (code?: number): CheckFailure => ({ why: `${url} answers ${code}`, cause: `status ${code}` });
    const request = get(
      url,
      {
        ...httpCheckOptions,
        signal,
        headers: { 'user-agent': 'rollcall-check', ...(authority && { host: authority }) },
      },
      (response) => {
        const { statusCode = 0 } = response;
        response.destroy();
        resolve(statusCode >= 200 && statusCode < 400 ? undefined : ofStatus(statusCode));
      },
    );
    // Without this listener, Node.js drops the connection, and emits neither a response nor an error.
    request.on('upgrade', ({ statusCode }, socket) => {
      socket.destroy();
      resolve(ofStatus(statusCode));
    });
    request.on('error', (error) => {
      resolve(signal.aborted ? late(`${url} does not answer`, timeoutMs) : failure(`${url}: ${messageOf(error)}`));
    });
  });
}

function checkTcp({ host, port }: { readonly host: string; readonly port: number }, timeoutMs: number) {
  return new Promise<CheckFailure | undefined>((resolve) => {
    const socket = connect({ host, port });
    const timer = setTimeout(() => end(late(`${host}:${port} accepts no connection`, timeoutMs)), timeoutMs);
    const end = (result: CheckFailure | undefined): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(result);
    };
    socket.once('connect', () => end(undefined));
    socket.once('error', (error) => end(failure(messageOf(error))));
  });
}

function checkGrpc(check: Extract<Check, { kind: 'grpc' }>, timeoutMs: number): Promise<CheckFailure | undefined> {
  const address = formatAddress(check);
  const client = new Client(address, credentials.createInsecure(), {
    'grpc.enable_http_proxy': 0,
    ...(check.authority && { 'grpc.default_authority': check.authority }),
    'grpc.use_local_subchannel_pool': 1,
  });
  return new Promise((resolve) => {
    const deadline = Date.now() + timeoutMs;
    client.makeUnaryRequest(
      grpcHealthPath,
      encodeHealthRequest,
      isServing,
      check.service,
      { deadline },
      (error, serves) => {
        client.close();
        if (error !== null) resolve(failure(`${address}: ${status[error.code]}: ${error.details}`));
        else resolve(serves ? undefined : { why: `${address} reports that it is not serving`, cause: 'not serving' });
      },
    );
  });
}

function late(what: string, timeoutMs: number): CheckFailure {
  return { why: `${what} within ${timeoutMs} ms`, cause: 'timeout' };
}

/** grpc-js has the system's error code only in its text. */
function failure(why: string): CheckFailure {
  return { why, cause: /ECONN[A-Z]+/.exec(why)?.[0] };
}

function formatAddress({ host, port }: { readonly host: string; readonly port: number }): string {
  return `${isIPv6(host) ? `[${host}]` : host}:${port}`;
}

/** For a name with several addresses, the errors are inside an AggregateError. */
function messageOf(error: Error): string {
  if (error instanceof AggregateError) return error.errors.map((each) => messageOf(each as Error)).join('; ');
  return error.message;
}
