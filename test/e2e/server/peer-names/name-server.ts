import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';

const headerBytes = 12;
const typeA = 1;
/** A response with "recursion desired" and "recursion available". */
const answerFlags = 0x8180;
const noSuchName = 3;
/** A compression pointer to the name in the question. */
const nameOfQuestion = 0xc00c;

/** A resolver for tests: IPv4 addresses of a few names, which may change, be missing, or come late (RFC 1035, 4.1). */
export class NameServer {
  readonly addresses = new Map<string, string>();
  delayMs = 0;
  readonly #asked: string[] = [];
  readonly #late = new Set<NodeJS.Timeout>();
  readonly #socket: Socket = createSocket('udp4');

  async listen(host: string): Promise<void> {
    this.#socket.on('message', (query, { address, port }) => {
      // Members may still query after this server has closed, and sending on a closed socket throws.
      const timer = setTimeout(() => {
        this.#late.delete(timer);
        this.#socket.send(this.#respond(query), port, address);
      }, this.delayMs);
      this.#late.add(timer);
    });
    this.#socket.bind(53, host);
    await once(this.#socket, 'listening');
  }

  /** How often the address of a name was asked for. */
  askedFor(name: string): number {
    return this.#asked.filter((asked) => asked === name).length;
  }

  close(): void {
    for (const timer of this.#late) clearTimeout(timer);
    this.#socket.close();
  }

  #respond(query: Buffer): Buffer {
    const { name, end } = questionOf(query);
    const address = this.addresses.get(name);
    const isAddress = query.readUInt16BE(end - 4) === typeA;
    if (isAddress) this.#asked.push(name);
    // Other record types get an empty NOERROR response.
    const found = address !== undefined && isAddress ? [recordOf(address)] : [];
    const header = Buffer.alloc(headerBytes);
    query.copy(header, 0, 0, 2);
    header.writeUInt16BE(answerFlags | (address === undefined ? noSuchName : 0), 2);
    header.writeUInt16BE(1, 4);
    header.writeUInt16BE(found.length, 6);
    return Buffer.concat([header, query.subarray(headerBytes, end), ...found]);
  }
}

/** Type and class stand in the last four bytes before `end`. */
function questionOf(query: Buffer): { readonly name: string; readonly end: number } {
  const labels: string[] = [];
  let at = headerBytes;
  for (let length = query.readUInt8(at); length > 0; length = query.readUInt8(at)) {
    labels.push(query.toString('latin1', at + 1, at + 1 + length));
    at += 1 + length;
  }
  return { name: labels.join('.').toLowerCase(), end: at + 5 };
}

/** An A record with a TTL of 0. */
function recordOf(address: string): Buffer {
  const record = Buffer.alloc(16);
  record.writeUInt16BE(nameOfQuestion, 0);
  record.writeUInt16BE(typeA, 2);
  record.writeUInt16BE(1, 4);
  record.writeUInt16BE(4, 10);
  record.set(address.split('.').map(Number), 12);
  return record;
}
