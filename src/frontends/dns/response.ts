import { headerBytes, type Query, recordTypes, type ResponseCode, responseCodes } from './query.ts';

/** A name that a record points to, and its addresses for the additional section. */
export interface RecordTarget {
  readonly name: string;
  /** The domain of the query follows the name. */
  readonly isRelative: boolean;
  readonly addresses: readonly Buffer[];
}

export interface ResponseOptions {
  readonly bytesMax: number;
  readonly ttlSeconds: number;
  /** Number of trailing labels that form the domain; 0 if the name is outside our domains. */
  readonly domainLabels: number;
}

/** The advertised EDNS buffer size, small enough to avoid fragmentation. */
const ownUdpBytes = 1_232;
const optionBytes = 11;
/** Size of a record with a compressed name, excluding its data. */
const recordBytes = 12;
/** Priority, weight and port. */
const srvHeadBytes = 6;
const pointerMark = 0xc000;
/** Shared by all responses, which are built one at a time. */
const buffer = Buffer.allocUnsafeSlow(65_535);

/** Writes one response. A method that returns false has added nothing, since the record does not fit. */
export class DnsResponse {
  readonly #query: Query;
  readonly #ttlSeconds: number;
  readonly #domainAt: number;
  readonly #isAuthoritative: boolean;
  /** The additional section, by name. */
  readonly #additional = new Map<string, RecordTarget>();
  #capacity: number;
  #at: number;
  #answers = 0;
  #authorities = 0;

  constructor(query: Query, { bytesMax, domainLabels, ttlSeconds }: ResponseOptions) {
    const { ednsBytes, head, labels } = query;
    this.#query = query;
    this.#ttlSeconds = ttlSeconds;
    this.#isAuthoritative = domainLabels > 0;
    this.#domainAt = labels
      .slice(0, labels.length - domainLabels)
      .reduce((at, { length }) => at + 1 + length, headerBytes);
    this.#at = head.copy(buffer);
    this.#capacity = bytesMax - head.length - (ednsBytes === undefined ? 0 : optionBytes);
  }

  get answers(): number {
    return this.#answers;
  }

  /** How many records with this many bytes of data fit, at most. */
  capacityFor(dataBytes: number): number {
    return Math.floor(this.#capacity / (recordBytes + dataBytes));
  }

  /** An A or AAAA record. */
  addAddress(address: Buffer): boolean {
    return this.#answer(addressType(address), address);
  }

  addPointer(name: string): boolean {
    return this.#answer(recordTypes.ptr, nameOf(name));
  }

  /** Adds the domain's NS record, with as many of its addresses as fit. */
  addNameServer(addresses: readonly Buffer[]): void {
    const target = { name: 'ns', isRelative: true, addresses: [...addresses] };
    if (!this.#answer(recordTypes.ns, this.#targetName(target))) return;
    while (additionalBytes(target) > this.#capacity) target.addresses.pop();
    this.#additional.set(target.name, target);
  }

  /** How many of these SRV records fit, from the first on, each with the addresses of its target. */
  countFitting(targets: readonly RecordTarget[]): number {
    const seen = new Set<string>();
    let capacity = this.#capacity;
    const end = targets.findIndex((target) => {
      capacity -= recordBytes + srvHeadBytes + this.#targetName(target).length;
      if (!seen.has(target.name)) capacity -= additionalBytes(target);
      seen.add(target.name);
      return capacity < 0;
    });
    return end < 0 ? targets.length : end;
  }

  /** Adds an SRV record counted by `countFitting`, plus its target's addresses to save clients a query. */
  addService(target: RecordTarget, port: number, weight: number): void {
    this.#additional.set(target.name, target);
    const head = Buffer.of(0, 1, weight >> 8, weight & 0xff, port >> 8, port & 0xff);
    this.#answer(recordTypes.srv, Buffer.concat([head, this.#targetName(target)]));
  }

  /** Adds the domain's SOA record. In an empty response, it sets the TTL for negative caching. */
  addAuthority(serial: number, isAnswer: boolean): void {
    const domain = Buffer.from([(pointerMark | this.#domainAt) >> 8, this.#domainAt & 0xff]);
    const times = Buffer.alloc(20);
    for (const [i, value] of [serial % 2 ** 32, 3_600, 600, 86_400, this.#ttlSeconds].entries()) {
      times.writeUInt32BE(value, 4 * i);
    }
    const data = Buffer.concat([labelsOf('ns'), domain, labelsOf('hostmaster'), domain, times]);
    this.#write(this.#domainAt, recordTypes.soa, data);
    if (isAnswer) this.#answers += 1;
    else this.#authorities += 1;
  }

  /** @param isTruncated Sets the truncation flag, so the client retries over TCP. */
  finish(code: ResponseCode, isTruncated = false): Buffer {
    const { ednsBytes, head } = this.#query;
    let additional = ednsBytes === undefined ? 0 : 1;
    for (const { addresses, isRelative, name } of this.#additional.values()) {
      for (const address of addresses) {
        this.#at += (isRelative ? labelsOf(name) : nameOf(name)).copy(buffer, this.#at);
        this.#write(isRelative ? this.#domainAt : undefined, addressType(address), address);
      }
      additional += addresses.length;
    }
    const number = responseCodes[code];
    if (ednsBytes !== undefined) {
      const option = [0, 0, recordTypes.opt, ownUdpBytes >> 8, ownUdpBytes & 0xff, number >> 4, 0, 0, 0, 0, 0];
      this.#at += Buffer.from(option).copy(buffer, this.#at);
    }
    const isAuthoritative = this.#isAuthoritative && (code === 'NOERROR' || code === 'NXDOMAIN');
    // The opcode and "recursion desired" are copied from the query.
    buffer.writeUInt8(0x80 | (head.readUInt8(2) & 0x79) | (isAuthoritative ? 0x04 : 0) | (isTruncated ? 0x02 : 0), 2);
    buffer.writeUInt8(number & 0x0f, 3);
    const counts = [head.length > headerBytes ? 1 : 0, this.#answers, this.#authorities, additional];
    for (const [i, count] of counts.entries()) buffer.writeUInt16BE(count, 4 + 2 * i);
    return Buffer.from(buffer.subarray(0, this.#at));
  }

  /** RFC 2782 forbids name compression in SRV targets. */
  #targetName({ isRelative, name }: RecordTarget): Buffer {
    return isRelative ? Buffer.concat([labelsOf(name), this.#query.head.subarray(this.#domainAt, -4)]) : nameOf(name);
  }

  #answer(type: number, data: Buffer): boolean {
    if (recordBytes + data.length > this.#capacity) return false;
    this.#capacity -= recordBytes + data.length;
    this.#write(headerBytes, type, data);
    this.#answers += 1;
    return true;
  }

  /** @param nameAt Offset of the record's name, or its suffix, in the question. Undefined: it is already written. */
  #write(nameAt: number | undefined, type: number, data: Buffer): void {
    let at = nameAt === undefined ? this.#at : buffer.writeUInt16BE(pointerMark | nameAt, this.#at);
    at = buffer.writeUInt16BE(type, at);
    at = buffer.writeUInt16BE(1, at);
    at = buffer.writeUInt32BE(this.#ttlSeconds, at);
    at = buffer.writeUInt16BE(data.length, at);
    this.#at = at + data.copy(buffer, at);
  }
}

function additionalBytes({ addresses, name }: RecordTarget): number {
  return addresses.reduce((sum, { length }) => sum + name.length + 1 + recordBytes + length, 0);
}

function addressType(address: Buffer): number {
  return address.length === 4 ? recordTypes.a : recordTypes.aaaa;
}

/** Without the empty label at the end. */
function labelsOf(name: string): Buffer {
  const labels = name.split('.').filter((label) => label !== '');
  return Buffer.from(labels.map((label) => `${String.fromCharCode(label.length)}${label}`).join(''), 'latin1');
}

function nameOf(host: string): Buffer {
  return Buffer.concat([labelsOf(host), Buffer.of(0)]);
}
