/** The detected protocol of a new connection; `more` if more bytes are needed. */
export type DetectedProtocol = 'http2' | 'more' | 'tls' | 'http1' | 'garbage';

// RFC 9113 section 3.4: these bytes, then a SETTINGS frame. Section 4.1: its type is the fourth byte of nine.
const preface = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', 'latin1');
const frameHeaderBytes = 9;
const frameTypeAt = preface.length + 3;
const settingsFrame = 4;
/** The most bytes needed to detect the protocol. */
export const prefaceBytes: number = preface.length + frameHeaderBytes;

const http1Method = /^(?:GET|HEAD|POST|PUT|DELETE|OPTIONS|PATCH|CONNECT|TRACE) /;
const longestMethodBytes = 8;
const tlsHandshake = 0x16;

/** Detects the protocol from all bytes received so far. */
export function detectProtocol(bytes: Buffer): DetectedProtocol {
  if (bytes.length === 0) return 'more';
  if (bytes[0] === tlsHandshake) return 'tls';
  const compared = Math.min(bytes.length, preface.length);
  if (bytes.compare(preface, 0, compared, 0, compared) === 0) {
    if (bytes.length < prefaceBytes) return 'more';
    return bytes[frameTypeAt] === settingsFrame ? 'http2' : 'garbage';
  }
  if (http1Method.test(bytes.toString('latin1', 0, longestMethodBytes))) return 'http1';
  return bytes.length < longestMethodBytes && /^[A-Z]+$/.test(bytes.toString('latin1')) ? 'more' : 'garbage';
}

export const otherProtocolText =
  'This port speaks gRPC over HTTP/2. For metrics and health, use the HTTP port of the member.\n';

/** The response to a browser or curl on the wrong port. */
export const http1Response: string = [
  'HTTP/1.1 400 Bad Request',
  'Content-Type: text/plain; charset=utf-8',
  `Content-Length: ${Buffer.byteLength(otherProtocolText)}`,
  'Connection: close',
  '',
  otherProtocolText,
].join('\r\n');
