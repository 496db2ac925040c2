import type { FileRegistry } from '@bufbuild/protobuf';
import type { Server } from 'node:http';
import { RetryBudget } from '../../../../src/domain/balance/retries.ts';
import type { Clock } from '../../../../src/base/clock.ts';
import { SeededRandom } from '../../../../src/base/random.ts';
import { SystemClock } from '../../../../src/base/system-clock.ts';
import { KnownCallers, RateLimit } from '../../../../src/gateway/known-callers.ts';
import type { CertificateFiles } from '../../../../src/gateway/listener/certificate-files.ts';
import { multiplexProtocols } from '../../../../src/gateway/listener/protocol-multiplexer.ts';
import type { CallReport } from '../../../../src/gateway/telemetry/call-record.ts';
import { GatewayServer } from '../../../../src/gateway/listener/gateway-server.ts';
import { GrpcCalls } from '../../../../src/gateway/grpc/grpc-calls.ts';
import { GrpcJson } from '../../../../src/gateway/grpc/grpc-json.ts';
import { GrpcProxy } from '../../../../src/gateway/grpc/grpc-proxy.ts';
import { createHttp2Server } from '../../../../src/gateway/listener/http2-server.ts';
import type { Network } from '../../../../src/daemon/net/targets.ts';
import { PickedService } from '../../doubles/picked-service.ts';
import { cleanUp } from '../../fixtures/cleanup.ts';
import { listen } from '../../fixtures/servers.ts';

export interface TestGatewayOptions {
  /** The ports of local instances. */
  readonly ports: readonly number[];
  /** Default `http`. */
  readonly protocol?: string;
  readonly timeoutMs?: number | undefined;
  readonly clock?: Clock;
  /** The clock for HTTP timeouts. */
  readonly callClock?: Clock;
  readonly certificate?: CertificateFiles;
  /** The service's rate limit. */
  readonly callsPerSecond?: number;
  readonly anonymous?: boolean;
  readonly trustedProxies?: readonly Network[];
  readonly allowedOrigins?: readonly string[];
  /** The `Host` header sent to instances. */
  readonly host?: string;
  /** The service's gRPC message types. */
  readonly types?: FileRegistry;
}

/** A gateway with all its protocols, in front of one service `greeter` without a registry. */
export class TestGateway {
  readonly greeter: PickedService;
  readonly reports: CallReport[] = [];
  readonly faults: unknown[] = [];
  readonly server: Server;
  readonly calls: GrpcCalls;
  port = 0;

  static async start(options: TestGatewayOptions): Promise<TestGateway> {
    const gateway = new TestGateway(options);
    gateway.port = await listen(gateway.server);
    cleanUp(() => gateway.stop());
    return gateway;
  }

  private constructor(options: TestGatewayOptions) {
    const { anonymous = true, callsPerSecond = Infinity, certificate, clock, ports } = options;
    const { protocol = 'http', timeoutMs = 5_000 } = options;
    const system = new SystemClock();
    this.greeter = new PickedService(...ports);
    this.greeter.endpoints = this.greeter.endpoints.map((each) => ({ ...each, protocol }));
    const gate = new RateLimit(Infinity, system);
    const budget = new RetryBudget();
    const service = { name: 'greeter', resolver: this.greeter, budget, timeoutMs };
    const pseudonym = 'gateway-1';
    this.calls = new GrpcCalls(service, system);
    const served = { ...service, gate: new RateLimit(callsPerSecond, system), host: options.host ?? '' };
    const services = new Map([['greeter', { ...served, grpc: this.calls }]]);
    const json = new GrpcJson(services, system, () => options.types);
    const server = new GatewayServer({
      services: { open: services, isListed: (name) => services.has(name), find: (name) => services.get(name) },
      callers: new KnownCallers(
        new Map([['secret', { name: 'shop', hasToken: true, gate }]]),
        anonymous ? { name: '-', hasToken: false, gate } : undefined,
      ),
      respondPlain: ({ route }) => Promise.resolve({ status: 200, json: { route } }),
      forwardJson: (call, respond) => json.forward(call, respond),
      pseudonym,
      isSecure: certificate !== undefined,
      trustedProxies: options.trustedProxies ?? [],
      allowedOrigins: options.allowedOrigins ?? [],
      clock: options.callClock ?? system,
      random: new SeededRandom(1),
      onCall: (report) => this.reports.push(report),
      onFault: (error) => this.faults.push(error),
    });
    const grpc = new GrpcProxy({ server, services, pseudonym, trustedProxies: options.trustedProxies ?? [] });
    const http1 = (this.server = server.server);
    const onGrpc = (...call: Parameters<GrpcProxy['respond']>): void => void grpc.respond(...call);
    const http2 = createHttp2Server({ clock: clock ?? system, http1, onGrpc });
    multiplexProtocols({ http1, http2, clock: clock ?? system, certificate });
  }

  stop(): void {
    this.calls.close();
    this.server.close().closeAllConnections();
  }
}
