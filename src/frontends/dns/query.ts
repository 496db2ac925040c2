// Reads a query of RFC 1035 with its OPT record of RFC 6891.

export const headerBytes = 12;
export const recordTypes = {
  a: 1,
  ns: 2,
  soa: 6,
  ptr: 12,
  aaaa: 28,
  srv: 33,
  opt: 41,
  ixfr: 251,
  axfr: 252,
  any: 255,
} as const;
export const responseCodes = {
  NOERROR: 0,
  FORMERR: 1,
  SERVFAIL: 2,
  NXDOMAIN: 3,
  NOTIMP: 4,
  REFUSED: 5,
  BADVERS: 16,
} as const;
export type ResponseCode = keyof typeof responseCodes;

const codeNames = Object.keys(responseCodes) as readonly ResponseCode[];

/** The code in a response's header. An unknown one counts as SERVFAIL. */
export function codeOf(response: Buffer): ResponseCode {
  return codeNames.find((name) => responseCodes[name] === (response.readUInt8(3) & 0xf)) ?? 'SERVFAIL';
}

export interface Query {
  /** Header and question as received. The response echoes them, since resolvers also compare the name's case. */
  readonly head: Buffer;
  /** In lower case. */
  readonly labels: readonly string[];
  readonly type: number;
  /** The largest UDP response that the client accepts; undefined without EDNS. */
  readonly ednsBytes: number | undefined;
  /** It has the DNSSEC OK flag and a cookie, as BIND's queries do and those of programs do not. */
  readonly isLikeBind?: boolean;
  /** The error code to return regardless of the queried name. */
  readonly problem: ResponseCode | undefined;
}

interface Edns {
  readonly bytes: number;
  readonly version: number;
  readonly isLikeBind: boolean;
}

const cookieOption = 10;
const nameBytesMax = 255;
const labelBytesMax = 63;
const pointer = 0xc0;
const classes = { internet: 1, any: 255 } as const;

/** Never throws. Returns undefined if the bytes are not a query and must get no response. */
export function readQuery(bytes: Buffer): Query | undefined {
  // Ignore responses, or two servers could reply to each other forever.
  if (bytes.length < headerBytes || (bytes.readUInt8(2) & 0x80) !== 0) return undefined;
  const rejected = (problem: ResponseCode): Query => {
    return { head: bytes.subarray(0, headerBytes), labels: [], type: 0, ednsBytes: undefined, problem };
  };
  if ((bytes.readUInt8(2) & 0x78) !== 0) return rejected('NOTIMP');
  const name = bytes.readUInt16BE(4) === 1 ? readName(bytes) : undefined;
  if (name === undefined || name.end + 4 > bytes.length) return rejected('FORMERR');
  const [type, requested] = [bytes.readUInt16BE(name.end), bytes.readUInt16BE(name.end + 2)];
  const query = { head: bytes.subarray(0, name.end + 4), labels: name.labels, type };
  const options = readOptions(bytes, name.end + 4);
  if (options === undefined || options.length > 1) return { ...query, ednsBytes: undefined, problem: 'FORMERR' };
  const [edns] = options;
  const problemOf = (): ResponseCode | undefined => {
    if (edns !== undefined && edns.version > 0) return 'BADVERS';
    if (requested !== classes.internet && requested !== classes.any) return 'REFUSED';
    return type === recordTypes.axfr || type === recordTypes.ixfr ? 'NOTIMP' : undefined;
  };
  return { ...query, ednsBytes: edns?.bytes, isLikeBind: edns?.isLikeBind === true, problem: problemOf() };
}

/** The first name in a message cannot contain a compression pointer. */
function readName(bytes: Buffer): { readonly labels: string[]; readonly end: number } | undefined {
  const labels: string[] = [];
  for (let at = headerBytes; at < bytes.length && at - headerBytes < nameBytesMax;) {
    const length = bytes.readUInt8(at++);
    if (length === 0) return { labels, end: at };
    if (length > labelBytesMax) return undefined;
    labels.push(bytes.toString('latin1', at, (at += length)).toLowerCase());
  }
  return undefined;
}

/** The OPT records after the question section, or undefined if the records are malformed. */
function readOptions(bytes: Buffer, start: number): Edns[] | undefined {
  const options = [];
  let at = start;
  for (let left = bytes.readUInt16BE(6) + bytes.readUInt16BE(8) + bytes.readUInt16BE(10); left > 0; left--) {
    at = endOfName(bytes, at);
    if (at + 10 > bytes.length) return undefined;
    const isOption = bytes.readUInt16BE(at) === recordTypes.opt;
    if (isOption) options.push(readEdns(bytes.subarray(at, at + 10 + bytes.readUInt16BE(at + 8))));
    at += 10 + bytes.readUInt16BE(at + 8);
  }
  return at > bytes.length ? undefined : options;
}

/** @param record An OPT record without its name. */
function readEdns(record: Buffer): Edns {
  let hasCookie = false;
  for (let at = 10; at + 4 <= record.length; at += 4 + record.readUInt16BE(at + 2)) {
    hasCookie ||= record.readUInt16BE(at) === cookieOption;
  }
  const isDnssecOk = (record.readUInt8(6) & 0x80) !== 0;
  return { bytes: record.readUInt16BE(2), version: record.readUInt8(5), isLikeBind: isDnssecOk && hasCookie };
}

function endOfName(bytes: Buffer, start: number): number {
  let at = start;
  for (let length = bytes[at] ?? 0; length !== 0; length = bytes[at] ?? 0) {
    if (length >= pointer) return at + 2;
    at += 1 + length;
  }
  return at + 1;
}
