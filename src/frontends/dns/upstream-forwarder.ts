import { createSocket } from 'node:dgram';
import { Resolver } from 'node:dns';
import { connect, isIP, isIPv6 } from 'node:net';
import type { Clock, Timer } from '../../base/clock.ts';
import type { Random } from '../../base/random.ts';
import { isPrivate } from '../../daemon/net/targets.ts';
import { codeOf, headerBytes, type Query, recordTypes } from './query.ts';
import type { DnsResult, QuerySource } from './responder.ts';

export const forwardLimits = {
  /** Each has a socket for every name server that it has tried. */
  queriesMax: 256,
  /** For all name servers together. Docker's resolver gives up after 4 s. */
  waitMsMax: 3_000,
  /** The largest UDP response that is not fragmented. */
  udpBytesMax: 1_232,
} as const;
const rereadMs = 10_000;

interface NameServer {
  readonly host: string;
  readonly port: number;
}

export interface UpstreamForwarderOptions {
  /** Empty: those of the machine. */
  readonly nameServers: readonly NameServer[];
  readonly clock: Clock;
  readonly random: Random;
}

/** Passes queries for other domains to the machine's name servers. Caches nothing. */
export class UpstreamForwarder {
  readonly #options: UpstreamForwarderOptions;
  /** Equal queries share one, which also ends the loop if a name server forwards to this member. */
  readonly #inFlight = new Map<string, Promise<Buffer | undefined>>();
  #ofMachine: { readonly servers: readonly NameServer[]; readonly untilMs: number } | undefined;

  constructor(options: UpstreamForwarderOptions) {
    this.#options = options;
  }

  /** Never for a public address, whatever `dns.networks` allows: an open resolver amplifies attacks. */
  accepts({ head }: Query, { address }: QuerySource): boolean {
    const wantsRecursion = (head.readUInt8(2) & 1) === 1;
    return wantsRecursion && isPrivate(address);
  }

  /** Undefined: no name server has responded, or too many queries are in flight. */
  async forward(query: Query, { isTcp }: QuerySource): Promise<DnsResult | undefined> {
    const key = JSON.stringify([query.labels, query.type, query.ednsBytes, isTcp]);
    let pending = this.#inFlight.get(key);
    if (pending === undefined) {
      if (this.#inFlight.size >= forwardLimits.queriesMax) return undefined;
      pending = this.#tryEach(query, isTcp).finally(() => this.#inFlight.delete(key));
      this.#inFlight.set(key, pending);
    }
    const response = await pending;
    if (response === undefined) return undefined;
    const bytes = Buffer.from(response);
    // The id and the case of the name are those of this query.
    query.head.copy(bytes, 0, 0, 2);
    query.head.copy(bytes, headerBytes, headerBytes);
    return { bytes, code: codeOf(bytes) };
  }

  /** Each name server gets a head start on the next, which may not know the private names. A late response still counts. */
  #tryEach(query: Query, isTcp: boolean): Promise<Buffer | undefined> {
    const { clock, random } = this.#options;
    const untried = [...this.#nameServers()];
    const headStartMs = forwardLimits.waitMsMax / untried.length;
    const { promise, resolve } = Promise.withResolvers<Buffer | undefined>();
    const open = new Set<() => void>();
    let headStart: Timer | undefined;
    const end = (response?: Buffer): void => {
      deadline.cancel();
      headStart?.cancel();
      for (const close of open) close();
      open.clear();
      resolve(response);
    };
    const tryNext = (): void => {
      headStart?.cancel();
      const server = untried.shift();
      if (server === undefined) return open.size === 0 ? end() : undefined;
      const request = requestOf(query, random.below('forwarded-query', 2 ** 16));
      const untriedCount = untried.length;
      const close = (isTcp ? sendByTcp : sendByUdp)(server, request, (bytes) => {
        if (bytes !== undefined && !isResponseTo(request.subarray(0, query.head.length), bytes)) return;
        if (bytes !== undefined && isUsable(bytes)) return end(bytes);
        close();
        // A late failure must not end the head start of a later server.
        if (open.delete(close) && untried.length === untriedCount) tryNext();
      });
      open.add(close);
      headStart = clock.setTimer(headStartMs, tryNext, { unref: true });
    };
    const deadline = clock.setTimer(forwardLimits.waitMsMax, () => end(), { unref: true });
    tryNext();
    return promise;
  }

  #nameServers(): readonly NameServer[] {
    const { clock, nameServers } = this.#options;
    if (nameServers.length > 0) return nameServers;
    const nowMs = clock.monotonicMs();
    if (this.#ofMachine === undefined || this.#ofMachine.untilMs <= nowMs) {
      this.#ofMachine = { servers: new Resolver().getServers().map(nameServerOf), untilMs: nowMs + rereadMs };
    }
    return this.#ofMachine.servers;
  }
}

/** Node leaves out the port if it is 53. */
function nameServerOf(text: string): NameServer {
  if (isIP(text) !== 0) return { host: text, port: 53 };
  const colon = text.lastIndexOf(':');
  return { host: text.slice(0, colon).replace(/^\[|\]$/g, ''), port: Number(text.slice(colon + 1)) };
}

/** The question alone, with an id that the client cannot choose, and the response size that it accepts. */
function requestOf({ ednsBytes, head }: Query, id: number): Buffer {
  const option = Buffer.alloc(ednsBytes === undefined ? 0 : 11);
  const request = Buffer.concat([head, option]).fill(0, 6, headerBytes);
  request.writeUInt16BE(id, 0);
  if (ednsBytes === undefined) return request;
  request.writeUInt16BE(1, 10);
  request.writeUInt16BE(recordTypes.opt, head.length + 1);
  request.writeUInt16BE(Math.min(ednsBytes, forwardLimits.udpBytesMax), head.length + 3);
  return request;
}

function isUsable(response: Buffer): boolean {
  return ['NOERROR', 'NXDOMAIN'].includes(codeOf(response));
}

function isResponseTo(head: Buffer, bytes: Buffer): boolean {
  if (bytes.length < headerBytes || bytes.readUInt16BE() !== head.readUInt16BE()) return false;
  if ((bytes.readUInt8(2) & 0x80) === 0) return false;
  // A rejection may lack the question.
  if (!isUsable(bytes)) return true;
  const questionOf = (message: Buffer): string => message.toString('latin1', headerBytes, head.length).toLowerCase();
  return questionOf(bytes) === questionOf(head);
}

/** Called with each message, and without one if the exchange fails. */
type OnResponse = (bytes?: Buffer) => void;

/** A new socket has a random port, which a forged response must guess. Returns the function that closes it. */
function sendByUdp({ host, port }: NameServer, request: Buffer, onResponse: OnResponse): () => void {
  const socket = createSocket(isIPv6(host) ? 'udp6' : 'udp4').unref();
  socket.on('message', (bytes) => onResponse(bytes)).on('error', () => onResponse());
  socket.once('connect', () => socket.send(request)).connect(port, host);
  let isOpen = true;
  return () => {
    if (isOpen) socket.close();
    isOpen = false;
  };
}

function sendByTcp({ host, port }: NameServer, request: Buffer, onResponse: OnResponse): () => void {
  const socket = connect({ host, port }).unref();
  let received = Buffer.alloc(0);
  socket.on('error', () => onResponse()).on('close', () => onResponse());
  socket.on('data', (bytes: Buffer) => {
    received = Buffer.concat([received, bytes]);
    if (received.length < 2 || received.length < 2 + received.readUInt16BE()) return;
    onResponse(received.subarray(2, 2 + received.readUInt16BE()));
    socket.destroy();
  });
  socket.write(Buffer.concat([Buffer.of(request.length >> 8, request.length & 0xff), request]));
  return () => void socket.destroy();
}
