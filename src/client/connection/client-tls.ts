import { readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import type { PeerCertificate } from 'node:tls';
import { ChannelCredentials, credentials } from '@grpc/grpc-js';
import { checkServerName } from '../../base/net/server-name.ts';
import { memberIn } from '../../domain/security/certificate-names.ts';
import { environmentValue } from '../../base/system-environment.ts';
import { hostOf } from './addresses.ts';
import { ClientError } from '../client-error.ts';

/**
 * How to reach members with TLS. Each is PEM text, or the path of such a file: that is read for each connection, so
 * that renewed certificates need no restart. Without any, the client uses plaintext.
 */
export interface ClientTls {
  /** The members' certificate authority, `ca.crt`. Default: the environment variable ROLLCALL_CA, else Node's CAs. */
  readonly ca?: string | undefined;
  /** The certificate of this client. Default: ROLLCALL_CERTIFICATE. */
  readonly certificate?: string | undefined;
  /** Its key. Default: ROLLCALL_KEY. */
  readonly key?: string | undefined;
}

const parts = ['ca', 'certificate', 'key'] as const;
const variables = { ca: 'ROLLCALL_CA', certificate: 'ROLLCALL_CERTIFICATE', key: 'ROLLCALL_KEY' } as const;

/** Fills in missing options from the environment; undefined: plaintext. */
export function tlsFrom(given: ClientTls | undefined): ClientTls | undefined {
  const found: { -readonly [Name in keyof ClientTls]: ClientTls[Name] } = {};
  for (const part of parts) {
    const value = given?.[part] ?? environmentValue(variables[part]) ?? '';
    if (value !== '') found[part] = value;
  }
  if (given === undefined && Object.keys(found).length === 0) return undefined;
  if ((found.certificate === undefined) !== (found.key === undefined)) {
    const missing = found.key === undefined ? 'key' : 'certificate';
    throw ClientError.invalidField(
      `tls.${missing}`,
      `is missing; a certificate needs its key, in ${variables[missing]}`,
    );
  }
  // A file that cannot be read should fail here, not at each attempt to connect.
  for (const part of parts) pem(part, found[part]);
  return found;
}

function pem(part: keyof ClientTls, value: string | undefined): Buffer | null {
  if (value === undefined) return null;
  if (value.includes('-----BEGIN')) return Buffer.from(value);
  try {
    const content = readFileSync(value);
    if (content.includes('-----BEGIN')) return content;
  } catch (error) {
    throw ClientError.invalidField(`tls.${part}`, `cannot be read: ${(error as Error).message}`);
  }
  throw ClientError.invalidField(`tls.${part}`, `${value} holds no PEM text`);
}

type ConnectorParameters = Parameters<ChannelCredentials['_createSecureConnector']>;
type Connector = ReturnType<ChannelCredentials['_createSecureConnector']>;

/** Credentials that read their files for each connection. */
export class TlsCredentials extends ChannelCredentials {
  readonly #tls: ClientTls;
  readonly #host: string;

  /** @param address `host:port` of the member. */
  constructor(tls: ClientTls, address: string) {
    super();
    this.#tls = tls;
    this.#host = hostOf(address);
  }

  /** Options of the channel. Node warns of an IP address where it expects a name. */
  get channelOptions(): Record<string, string> {
    return isIP(this.#host) === 0 ? {} : { 'grpc.ssl_target_name_override': 'member.rollcall' };
  }

  override _isSecure(): boolean {
    return true;
  }

  override _equals(other: ChannelCredentials): boolean {
    return this === other;
  }

  override _createSecureConnector(...parameters: ConnectorParameters): Connector {
    const fresh = (): Connector => this.#read()._createSecureConnector(...parameters);
    const first = fresh();
    return {
      connect: async (socket) => fresh().connect(socket),
      waitForReady: () => first.waitForReady(),
      getCallCredentials: () => first.getCallCredentials(),
      destroy: () => first.destroy(),
    };
  }

  #read(): ChannelCredentials {
    const { ca, certificate, key } = this.#tls;
    return credentials.createSsl(pem('ca', ca), pem('key', key), pem('certificate', certificate), {
      checkServerIdentity: (_name, found) => wrongServer(this.#host, found),
    });
  }
}

/** Accepts any member at any address: the CA signs certificates for members only. */
function wrongServer(host: string, certificate: PeerCertificate): Error | undefined {
  return memberIn(certificate.subjectaltname) === undefined ? checkServerName(host, certificate) : undefined;
}
