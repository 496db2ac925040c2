import type { FileRegistry } from '@bufbuild/protobuf';
import type { EventEmitter } from 'node:events';
import type { ServerHttp2Session } from 'node:http2';
import type { AddressInfo, Socket } from 'node:net';
import { hostname } from 'node:os';
import { type Clock, nextTurn } from '../base/clock.ts';
import type { Random } from '../base/random.ts';
import type { RollcallClient } from '../client/client.ts';
import { clientLimits } from '../client/limits.ts';
import type { ServiceResolver } from '../client/resolve/service-resolver.ts';
import { HttpServer } from '../daemon/http/http-server.ts';
import { operatingRoutes } from '../daemon/http/operating-routes.ts';
import { isTracingEnabled } from '../daemon/telemetry/tracing-environment.ts';
import type { SpanExport } from '../daemon/telemetry/span-export.ts';
import { openCallers } from './caller-tokens.ts';
import { type CertificateFiles, openCertificate } from './listener/certificate-files.ts';
import type { IdentityKeeper } from '../identity-keeper/identity-keeper.ts';
import { anyService, type GatewayConfig } from './config.ts';
import { multiplexProtocols } from './listener/protocol-multiplexer.ts';
import type { CallReport } from './telemetry/call-record.ts';
import { GatewayServer, type ServedService } from './listener/gateway-server.ts';
import { openRemoteGateways } from './remote-gateways.ts';
import { GatewayMetrics } from './telemetry/gateway-metrics.ts';
import type { GrpcJson } from './grpc/grpc-json.ts';
import { GrpcProxy } from './grpc/grpc-proxy.ts';
import { createHttp2Server } from './listener/http2-server.ts';
import { keeperOf } from './own-identity.ts';
import { PlainRoutes } from './routes/plain-routes.ts';
import { type OpenService, ServedServices } from './served-services.ts';
import { clientOf, typesOf, usable } from './start-files.ts';
import { Quotas } from '../domain/limits/shared-quota.ts';

/** How long a gateway that starts waits for the registry or its cache files. */
const knownMsMax = clientLimits.cacheAfterMs + 100;
const spansGraceMs = 1_000;

export interface GatewayOptions {
  readonly config: GatewayConfig;
  readonly clock: Clock;
  readonly random: Random;
  readonly onCall: (report: CallReport) => void;
  readonly onFault: (error: unknown) => void;
  /** Called if a changed file is invalid. Its previous content stays in use. */
  readonly onRejected: (error: unknown) => void;
  /** Called if the span collector or the cache fails, or the registry is late. Default: ignored. */
  readonly onWarning?: (message: string, error: unknown) => void;
}

export interface GatewayPorts {
  readonly port: number;
  readonly metricsPort: number | undefined;
}

/** Calls services for programs that have no client library. `start` once, `stop` once. */
export class Gateway {
  readonly #options: GatewayOptions;
  readonly #client: RollcallClient;
  readonly #sockets = new Set<Socket>();
  readonly #sessions = new Set<ServerHttp2Session>();
  readonly #files: { close(): void }[] = [];
  #services: ReadonlyMap<string, OpenService> = new Map();
  #keeper: IdentityKeeper | undefined;
  #server: GatewayServer | undefined;
  #http: HttpServer | undefined;
  #lacksCertificate = (): boolean => false;
  #spans: SpanExport | undefined;

  constructor(options: GatewayOptions) {
    this.#options = options;
    this.#client = clientOf(options.config, (message) => options.onWarning?.(message, undefined), options.clock);
  }

  /** Call it before `start`. Resolves once the gateway has its own certificate or is denied one, or on the signal. */
  async obtainIdentity(signal: AbortSignal): Promise<void> {
    const { clock, config, onWarning } = this.#options;
    const keeper = keeperOf(config, this.#client, clock, (message) => onWarning?.(message, undefined));
    if (keeper === undefined) return;
    this.#keeper = keeper;
    signal.addEventListener('abort', () => keeper.stop());
    this.#lacksCertificate = () => keeper.files.current === undefined;
    await keeper.start();
  }

  /** Resolves with the ports. Rejects if a token cannot be read, or an address is not available. */
  async start(): Promise<GatewayPorts> {
    const { clock, config, onCall, onFault, onRejected, random } = this.#options;
    const far = await usable('remotes', openRemoteGateways(config, { clock, onRejected }));
    this.#files.push(far.files);
    const services = new ServedServices({
      client: this.#client,
      settings: config.services,
      findHop: far.findHop,
      clock,
      onDropped: (name) => metrics.forget(name),
    });
    const open = (this.#services = services.open);
    const metrics = new GatewayMetrics(open);
    const types = await usable('services', typesOf(config));
    const typesFor = (name: string): FileRegistry | undefined => types.get(services.isListed(name) ? name : anyService);
    let loaded: Promise<GrpcJson> | undefined;
    // Loaded by the first call that needs it: few gateways do.
    const grpcJson = (): Promise<GrpcJson> =>
      (loaded ??= import('./grpc/grpc-json.ts').then(({ GrpcJson }) => new GrpcJson(open, clock, typesFor)));
    const plain = new PlainRoutes({ client: this.#client, config, services, grpcJson, clock });
    const pseudonym = `rollcall-${Buffer.from(random.bytes('pseudonym', 6)).toString('hex')}`;
    const { callers, files } = await usable('callers', openCallers(config, { clock, onRejected }));
    this.#files.push(files);
    const gateway = (this.#server = new GatewayServer({
      services,
      callers,
      respondPlain: (call) => plain.respond(call),
      forwardJson: async (call, respond) => (await grpcJson()).forward(call, respond),
      pseudonym,
      isSecure: config.tls.certificate !== '',
      trustedProxies: config.trustedProxies,
      allowedOrigins: config.allowedOrigins,
      acceptsOtherSites: config.otherSites === 'accept',
      clock,
      random,
      spans: await this.#openSpans(metrics),
      onCall: (report) => {
        metrics.ended(report);
        onCall(report);
      },
      onFault,
    }));
    await this.#known([...open.values()].map(({ resolver }) => resolver));
    const port = await this.#listen(gateway, pseudonym);
    if (config.metrics === '') return { port, metricsPort: undefined };
    const routes = operatingRoutes({ metrics, health: () => healthOf(open, this.#lacksCertificate()) });
    this.#http = new HttpServer({ quotas: new Quotas(), routes, clock, onError: onFault });
    return { port, metricsPort: await this.#http.start(config.metrics.host, config.metrics.port) };
  }

  /** Waits for the instances of all services, with a timeout so that one service cannot block the others. */
  async #known(resolvers: readonly ServiceResolver[]): Promise<void> {
    const all = Promise.allSettled(resolvers.map((resolver) => resolver.known()));
    await new Promise<void>((resolve) => {
      const timer = this.#options.clock.setTimer(knownMsMax, resolve);
      void all.then(() => {
        timer.cancel();
        resolve();
      });
    });
  }

  /** Lets calls finish, for `graceMs` at most. */
  async stop(graceMs: number): Promise<void> {
    const { clock } = this.#options;
    const timer = clock.setTimer(graceMs, () => {
      for (const socket of this.#sockets) socket.destroy();
    });
    const served = new Promise((resolve) => {
      const { server } = this.#server ?? {};
      if (server?.listening !== true) return resolve(undefined);
      // Connections that become idle from now on end at once; `close` ends those that are idle already.
      server.keepAliveTimeout = 1;
      server.close(resolve);
      for (const session of this.#sessions) session.close();
    });
    await Promise.all([served, this.#http?.stop(graceMs)]);
    timer.cancel();
    // The server closes before the destroyed sockets do, and their calls are reported after that.
    await Promise.all([...this.#sockets].map((socket) => new Promise((resolve) => socket.once('close', resolve))));
    await nextTurn(clock);
    for (const files of this.#files) files.close();
    this.#server?.close();
    for (const { grpc } of this.#services.values()) grpc.close();
    await this.#keeper?.close();
    this.#client.close();
    await this.#spans?.close(Math.min(graceMs, spansGraceMs));
  }

  /** Undefined: there is no collector, and the SDK is not loaded. */
  async #openSpans(metrics: GatewayMetrics): Promise<SpanExport | undefined> {
    const { clock, config, onWarning = () => undefined, random } = this.#options;
    if (!isTracingEnabled(config.tracing.endpoint, (message) => onWarning(message, undefined))) return undefined;
    const { SpanExport } = await import('../daemon/telemetry/span-export.ts');
    return (this.#spans = new SpanExport({
      settings: config.tracing,
      resource: { 'service.name': 'rollcall-gateway', 'host.name': hostname() },
      clock,
      random,
      onDropped: (cause, spans) => metrics.droppedSpans.inc({ cause }, spans),
      onFailed: onWarning,
    }));
  }

  /** Resolves with the port for callers. */
  async #listen(gateway: GatewayServer, pseudonym: string): Promise<number> {
    const { clock, config, onRejected } = this.#options;
    let certificate: CertificateFiles | undefined;
    if (config.tls.certificate !== '') {
      certificate = await usable('tls', openCertificate({ ...config.tls, clock, onRejected }));
      this.#files.push(certificate);
    }
    const grpc = new GrpcProxy({
      server: gateway,
      services: this.#services,
      pseudonym,
      trustedProxies: config.trustedProxies,
    });
    const http1 = gateway.server;
    const http2 = createHttp2Server({ clock, http1, onGrpc: (...call) => void grpc.respond(...call) });
    hold(http2, 'session', this.#sessions);
    multiplexProtocols({ http1, http2, clock, certificate });
    // Must come after the protocol multiplexer, which removes existing listeners.
    hold(http1, 'connection', this.#sockets);
    return new Promise((resolve, reject) => {
      http1.once('error', reject);
      http1.listen(config.listen, () => resolve((http1.address() as AddressInfo).port));
    });
  }
}

/** A gateway is healthy once all services have loaded. After that it can serve from its cache. */
function healthOf(
  services: ReadonlyMap<string, ServedService>,
  lacksCertificate: boolean,
): {
  readonly serving: boolean;
  readonly message: string;
} {
  if (lacksCertificate) return { serving: false, message: 'the gateway has no certificate yet; its log says why' };
  const unknown = [...services.values()].find(({ resolver }) => resolver.ageMs === undefined);
  if (unknown === undefined) return { serving: true, message: 'serving' };
  return { serving: false, message: `the registry has not yet returned the instances of ${unknown.name}` };
}

/** Tracks a server's sockets or sessions in the set until they close. */
function hold<Kind extends EventEmitter>(server: EventEmitter, event: string, held: Set<Kind>): void {
  server.on(event, (opened: Kind) => {
    held.add(opened);
    opened.once('close', () => held.delete(opened));
  });
}
