/** Why a call has failed, and what to do. docs/guides/why-did-my-call-fail.md begins with these texts. */
export interface CallFailure {
  readonly what: string;
  readonly next: string;
  /** The error's code or name, for traces. */
  readonly code: string;
}

const otherProtocol = 'register the port with the protocol that it speaks';

/** Matched against the error's code, or its name if it has none. The first match wins. */
const failures: readonly (readonly [RegExp, string, string])[] = [
  [/^(?:ENOTFOUND|EAI_)/, 'its host name is not known here', 'register an address, or a name that callers can look up'],
  [/^ECONNREFUSED/, 'nothing listens at its port', 'compare the registered port with that of the program'],
  [/UNREACH$/, 'no route leads to its address', 'register an address that callers can reach'],
  [
    /^ETIMEDOUT|CONNECT_TIMEOUT/,
    'it accepts no connection in time',
    'look at its machine, and at firewalls on the way',
  ],
  [/TIMEOUT$/, 'it does not answer in time', 'look at the load and the log of the instance'],
  [/^CERT_(?:HAS_EXPIRED|NOT_YET_VALID)/, 'its certificate is not valid now', 'renew it, or set the clock'],
  [
    /ALTNAME_INVALID/,
    'its certificate is for another name',
    'register a name that the certificate has, or set serverName',
  ],
  [/SELF_SIGNED|^UNABLE_TO_/, 'its certificate is of an unknown authority', 'name that in NODE_EXTRA_CA_CERTS'],
  [
    /ALERT_(?:CERTIFICATE_REQUIRED|BAD_CERT)/,
    'it wants a certificate of the caller',
    'call it with one that it trusts',
  ],
  [/WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG/, 'it does not speak TLS', otherProtocol],
  [/^ERR_(?:SSL|TLS)_/, 'TLS fails', 'compare the versions and ciphers of both sides'],
  [
    /HEADERS?_OVERFLOW/,
    'the headers of its answer are too large',
    'send fewer, or raise --max-http-header-size of Node',
  ],
  [/^NO_CONTAINER/, 'its container no longer has that address', 'check that the sync and the member work'],
  [/^HPE_|^HTTPParserError|^ERR_HTTP2_(?:ERROR|SESSION_ERROR)/, 'it speaks another protocol', otherProtocol],
  [
    /^(?:ECONNRESET|EPIPE|UND_ERR_SOCKET)/,
    'it has closed the connection',
    'look at its log; if the port wants TLS, register it as https',
  ],
];

/** The code of the error for a server whose certificate has another SPIFFE ID. Its message names both. */
export const wrongIdentityCode = 'WRONG_IDENTITY';

const startRelay = 'start the instance with `rollcall run --relay`';

/** These take precedence in a call with mutual TLS. */
const identityFailures: typeof failures = [
  [/^CERT_(?:HAS_EXPIRED|NOT_YET_VALID)/, 'its certificate is not valid now', 'renew it, or set the clock'],
  [
    /SELF_SIGNED|^UNABLE_TO_|^CERT_SIGNATURE/,
    'its certificate is not from a trusted root',
    'compare the roots file of the caller with `rollcall roots`',
  ],
  [/WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG/, 'it does not speak TLS', startRelay],
  [/^ECONNRESET/, 'it has closed the connection', `look at its log; if it does not speak TLS, ${startRelay}`],
];

/** Node.js and OpenSSL have many codes for a bad certificate. `node:https` wraps errors of OpenSSL in EPROTO. */
const tlsCodes = /^ERR_(?:SSL|TLS)_|CERT|CRL|^UNABLE_TO_|^INVALID_(?:CA|PURPOSE)$|^PATH_LENGTH|^EPROTO$/;

/** Why an attempt has got no response, from the same errors as `callFailure`. */
export function reasonOfError(error: unknown): 'noConnection' | 'tls' | 'timeout' {
  const { code } = callFailure(error);
  if (code === wrongIdentityCode || tlsCodes.test(code)) return 'tls';
  // Only the message of Node.js tells this reset from others.
  if (code === 'ECONNRESET' && String((error as Error).message).includes('before secure TLS')) return 'tls';
  return code.endsWith('TIMEOUT') && !code.endsWith('CONNECT_TIMEOUT') ? 'timeout' : 'noConnection';
}

/**
 * Explains an error from a socket, `node:http` or `node:http2`, or the cause of a `fetch` error.
 *
 * @param identity The SPIFFE ID that a call with mutual TLS has expected.
 */
export function callFailure(error: unknown, identity?: string): CallFailure {
  const { code, errors, message = '', name } = Object(error) as Partial<AggregateError> & { readonly code?: unknown };
  // A name with several addresses fails with an error for each.
  if (errors?.[0] !== undefined) return callFailure(errors[0], identity);
  const key = typeof code === 'string' ? code : (name ?? 'Error');
  if (key === wrongIdentityCode) {
    return { what: message, next: 'check which program listens at the registered address', code: key };
  }
  const ofTls = identity === undefined ? undefined : identityFailures.find(([pattern]) => pattern.test(key));
  const [, what, next] = ofTls ?? failures.find(([pattern]) => pattern.test(key)) ?? [];
  if (what && next) return { what: `${what} (${key}${ofTls ? `, expected ${identity}` : ''})`, next, code: key };
  return { what: message, next: 'look at the log of the instance', code: key };
}
