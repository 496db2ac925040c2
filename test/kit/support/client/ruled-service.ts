import { connect, createServer, type Socket } from 'node:net';
import { createServer as createTlsServer, TLSSocket } from 'node:tls';
import { type sendUnaryData, Server } from '@grpc/grpc-js';
import type { Issued } from '../../../../src/server/tls/certificate-authority.ts';
import { methods } from '../../../../src/client/connection/methods.ts';
import { type CallerMode, callerModes } from '../../../../src/domain/security/caller-rule.ts';
import { spiffeIdIn } from '../../../../src/domain/security/spiffe-id.ts';
import { type Stream, v1 } from '../../doubles/fake-member.ts';
import { listen } from '../../fixtures/servers.ts';
import { until } from '../../fixtures/waiting.ts';
import { serveGrpc } from '../../fixtures/serve-grpc.ts';
import { idOf, nameOf } from './identities.ts';

interface Script {
  readonly mode: CallerMode | undefined;
  readonly ports: readonly number[];
  readonly protocol: string;
  readonly clusterId: string;
}

/** A member that gives every service the same instances, and a rule with that service's identity. */
export class RuleMember {
  address = '';
  /** The reported calls. */
  readonly digests: InstanceType<typeof v1.ReportCallsRequest>['digests'] = [];
  readonly #server = new Server();
  readonly #follows = new Set<() => void>();
  #script: Script = { mode: undefined, ports: [], protocol: 'http', clusterId: 'first' };
  #unacknowledged = 0;

  static async start(script: Partial<Script>): Promise<RuleMember> {
    const member = new RuleMember();
    const server = member.#server;
    const same = (bytes: Buffer): Buffer => bytes;
    server.register(methods.follow, (stream: Stream) => member.#serve(stream), same, same, 'bidi');
    server.register(methods.watch, () => undefined, same, same, 'bidi');
    const report = ({ request }: { request: Buffer }, respond: sendUnaryData<Buffer>): void => {
      member.digests.push(...v1.ReportCallsRequest.decode(request).digests);
      respond(null, Buffer.alloc(0));
    };
    server.register(methods.reportCalls, report, same, same, 'unary');
    member.address = `127.0.0.1:${await serveGrpc(server)}`;
    await member.set(script);
    return member;
  }

  /** Resolves once all callers have acknowledged the change. */
  async set(change: Partial<Script>): Promise<void> {
    this.#script = { ...this.#script, ...change };
    for (const respond of this.#follows) respond();
    await until(() => this.#unacknowledged === 0, 'acknowledgements');
  }

  get follows(): number {
    return this.#follows.size;
  }

  kill(): void {
    this.#server.forceShutdown();
  }

  #serve(stream: Stream): void {
    stream.on('data', (bytes: Buffer) => {
      const { ack, followId, open } = v1.FollowRequest.decode(bytes);
      if (ack) this.#unacknowledged--;
      if (!open) return;
      const service = open.query?.service ?? '';
      let sequence = 0;
      const respond = (): void => {
        const { clusterId, mode, ports, protocol } = this.#script;
        const targets = ports.map((port) => {
          return { share: 1, endpoint: { id: `at-${port}`, address: '127.0.0.1', port, protocol, weight: 100 } };
        });
        const names = { identity: idOf(service), serverName: nameOf(service), clusterId };
        const rule = mode ? { mode: callerModes.indexOf(mode) + 1, ...names } : null;
        const response = { followId, sequence: ++sequence, header: { clusterId, revision: sequence }, targets, rule };
        this.#unacknowledged++;
        stream.write(Buffer.from(v1.FollowResponse.encode(response).finish()));
      };
      this.#follows.add(respond);
      stream.on('cancelled', () => this.#follows.delete(respond));
      respond();
    });
  }
}

/** Passes plaintext and TLS on to a local port, and records who has sent bytes. */
export class TestRelay {
  port = 0;
  /** For each open connection: the caller's SPIFFE ID, or `plaintext`. */
  readonly open: Map<Socket, string> = new Map();
  /** The callers that have sent bytes since the test cleared it. */
  readonly senders: Set<string> = new Set();
  readonly names: Set<unknown> = new Set();

  static async start(target: number, own: Issued, root: Issued): Promise<TestRelay> {
    const relay = new TestRelay();
    const pass = (socket: Socket): void => {
      const isSecure = socket instanceof TLSSocket;
      const caller = isSecure ? `${spiffeIdIn(socket.getPeerCertificate().subjectaltname)}` : 'plaintext';
      if (isSecure) relay.names.add(Reflect.get(socket, 'servername'));
      relay.open.set(socket, caller);
      socket.on('error', () => undefined).on('data', () => relay.senders.add(caller));
      socket.on('close', () => relay.open.delete(socket));
      const program = connect({ host: '127.0.0.1', port: target, noDelay: true }).on('error', () => socket.destroy());
      socket
        .on('close', () => program.destroy())
        .pipe(program)
        .pipe(socket);
    };
    const files = { cert: own.certificate, key: own.key, ca: root.certificate };
    const secure = createTlsServer({ ...files, requestCert: true, ALPNProtocols: ['h2', 'http/1.1'] }, pass);
    const server = createServer((socket) => {
      socket.on('error', () => undefined);
      socket.once('data', (first: Buffer) => {
        socket.pause().unshift(first);
        if (first[0] === 22) secure.emit('connection', socket);
        else pass(socket);
      });
    });
    relay.port = await listen(server);
    return relay;
  }
}
