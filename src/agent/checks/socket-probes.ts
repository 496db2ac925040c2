import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import http2, { type ClientHttp2Session, type IncomingHttpHeaders } from 'node:http2';
import net from 'node:net';
import tls from 'node:tls';
import {
  encodeHealthRequest,
  grpcHeadBytes,
  grpcHealthPath,
  grpcResponseBytesMax,
  isServing,
} from '../../daemon/net/local-checks.ts';
import { type NamedServer, namedServer } from '../../base/net/server-name.ts';
import type { Fields } from '../../frontends/consul/body.ts';
import { type CheckResult, InvalidTarget, type Probe } from './check-result.ts';

export function tlsOptionsOf(fields: Fields): NamedServer & { readonly rejectUnauthorized: boolean } {
  const servername = fields.text('TLSServerName');
  return { rejectUnauthorized: !fields.flag('TLSSkipVerify'), ...(servername === '' ? {} : namedServer(servername)) };
}

export function tcpProbe(fields: Fields): Probe {
  const target = fields.text('TCP');
  const options = { ...addressOf('TCP', target), ...tlsOptionsOf(fields) };
  const usesTls = fields.flag('TCPUseTLS');
  return async (signal) => {
    const socket = usesTls ? tls.connect(options) : net.connect(options);
    await once(socket, usesTls ? 'secureConnect' : 'connect', { signal }).finally(() => socket.destroy());
    return { status: 'passing', output: `TCP connect ${target}: Success` };
  };
}

export function udpProbe(fields: Fields): Probe {
  const target = fields.text('UDP');
  const { host, port } = addressOf('UDP', target);
  return async (signal) => {
    const socket = createSocket({ type: net.isIPv6(host) ? 'udp6' : 'udp4', signal });
    socket.once('connect', () => socket.send('Consul Health Check')).connect(port, host);
    await once(socket, 'message', { signal });
    return { status: 'passing', output: `UDP connect ${target}: Success` };
  };
}

export function h2pingProbe(fields: Fields): Probe {
  const usesTls = !fields.isGiven('H2PingUseTLS') || fields.flag('H2PingUseTLS');
  return http2Probe(fields, addressOf('H2PING', fields.text('H2PING')), usesTls, async (session) => {
    await new Promise((resolve, reject) => session.ping((error, ms) => (error === null ? resolve(ms) : reject(error))));
    return { status: 'passing', output: 'HTTP2 ping was successful' };
  });
}

export function grpcProbe(fields: Fields): Probe {
  const target = fields.text('GRPC');
  const [address = '', ...service] = target.split('/');
  const frame = Buffer.concat([Buffer.alloc(grpcHeadBytes), encodeHealthRequest(service.join('/'))]);
  frame.writeUInt32BE(frame.length - grpcHeadBytes, 1);
  const server = addressOf('GRPC', address);
  const headers = {
    ':method': 'POST',
    ':path': grpcHealthPath,
    // Node.js would leave out the brackets of an IPv6 address.
    ...(net.isIPv6(server.host) && !fields.has('TLSServerName') && { ':authority': `[${server.host}]:${server.port}` }),
    'content-type': 'application/grpc',
    te: 'trailers',
  };
  return http2Probe(fields, server, fields.flag('GRPCUseTLS'), async (session) => {
    let code = '';
    const readCode = (received: IncomingHttpHeaders): void => void (code = String(received['grpc-status'] ?? 'none'));
    const stream = session.request(headers).on('response', readCode).on('trailers', readCode);
    let body = Buffer.alloc(0);
    for await (const chunk of stream.end(frame) as AsyncIterable<Buffer>) {
      body = Buffer.concat([body, chunk]).subarray(0, grpcResponseBytesMax);
    }
    if (code === '0' && isServing(body.subarray(grpcHeadBytes))) {
      return { status: 'passing', output: `gRPC check ${target}: success` };
    }
    throw new Error(`gRPC check ${target}: ${code === '0' ? 'not serving' : `status ${code}`}`);
  });
}

interface Address {
  readonly host: string;
  readonly port: number;
}

function http2Probe(
  fields: Fields,
  { host, port }: Address,
  usesTls: boolean,
  use: (session: ClientHttp2Session) => Promise<CheckResult>,
): Probe {
  const url = `${usesTls ? 'https' : 'http'}://${net.isIPv6(host) ? `[${host}]` : host}:${port}`;
  const options = tlsOptionsOf(fields);
  return (signal) =>
    new Promise((resolve, reject) => {
      const session = http2.connect(url, options, () => void use(session).then(resolve, reject)).on('error', reject);
      signal.addEventListener('abort', () => session.destroy());
    });
}

function addressOf(field: string, target: string): Address {
  const [, host = '', digits] = /^(.*):(\d{1,5})$/.exec(target) ?? [];
  const port = Number(digits);
  if (port > 0 && port <= 65_535) return { host: host.replace(/^\[(.*)\]$/, '$1') || 'localhost', port };
  throw new InvalidTarget(`Invalid check: ${field} is ${JSON.stringify(target)}, must be host:port`);
}
