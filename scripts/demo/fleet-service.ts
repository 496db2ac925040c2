// One process of the fleet: a gRPC server with the standard health service, which registers itself with a lease and
// renews it. It prints events to stdout (see FleetReport). On SIGTERM, or when stdin closes,
// it deregisters and exits.
//
//   fleet-service.ts SERVICE ID TTL_MS SERVER...
import { setTimeout as sleep } from 'node:timers/promises';
import { Server, ServerCredentials } from '@grpc/grpc-js';
import { RollcallClient } from '../../src/client/client.ts';
import { HealthService } from '../../src/frontends/grpc/health-service.ts';
import type { FleetReport } from './fleet-process.ts';
import { stepTimeoutMs } from './machine.ts';

const [service = '', id = '', ttlText = '', ...servers] = process.argv.slice(2);
const ttlMs = Number(ttlText);
/** The deregistration timeout at shutdown. It exceeds the longest time without a leader. */
const goodbyeMs = 4_000;

function report(what: FleetReport): void {
  process.stdout.write(`${JSON.stringify(what)}\n`);
}

/** Listens on a free port of 127.0.0.1 and answers health checks for the whole server and for the service. */
async function serve(): Promise<{ readonly server: Server; readonly port: number }> {
  const server = new Server();
  const health = new HealthService([service]);
  server.addService(health.definition, health.implementation);
  health.setServing(true);
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, bound) => {
      if (error === null) resolve(bound);
      else reject(error);
    });
  });
  return { server, port };
}

/** Registers this process, renews its lease, re-registers if the lease is lost, and deregisters at shutdown. */
class Registration {
  readonly #client = new RollcallClient({ servers, callTimeoutMs: stepTimeoutMs });
  readonly #port: number;
  readonly #keeper = this.#client.keepAlive({
    onLost: () => this.#lost(),
    onRenewed: (leaseId) => this.#renewed(leaseId),
    onTrouble: ({ reason, message }) => void process.stderr.write(`renewal: ${reason}: ${message}\n`),
  });
  #incarnation = 0;
  /** The guaranteed end of the lease, as a performance.now() time. */
  #validUntilMs = 0;
  #closing = false;

  constructor(port: number) {
    this.#port = port;
  }

  /**
   * @param again True if the lease expired while this process was alive, e.g. because the machine slept. If another
   * process has taken the id since, it keeps it.
   */
  async register(again: boolean): Promise<void> {
    if (this.#closing) return;
    const startMs = performance.now();
    const { header, incarnation, leaseId } = await this.#client.register({
      instance: {
        service,
        id,
        version: '1.0.0',
        endpoints: [{ name: 'main', protocol: 'grpc', address: '127.0.0.1', port: this.#port }],
        metadata: { pid: `${process.pid}` },
      },
      lifetime: { ttlMs },
      ifAbsent: again,
    });
    this.#incarnation = incarnation;
    this.#validUntilMs = startMs + ttlMs;
    this.#keeper.add(leaseId);
    report({ event: 'registered', member: header.member, incarnation, durationMs: performance.now() - startMs });
  }

  #renewed(leaseId: number): void {
    this.#validUntilMs = performance.now() + (this.#keeper.remainingMs(leaseId) ?? 0);
    report({ event: 'renewed' });
  }

  /** A lease may expire if the machine stalls for the whole TTL. Only an earlier expiry is an error. */
  #lost(): void {
    const earlyMs = Math.floor(this.#validUntilMs - performance.now());
    if (earlyMs > 0) fail(new Error(`its lease ended ${earlyMs} ms early`));
    this.register(true).catch(fail);
  }

  async close(): Promise<void> {
    this.#closing = true;
    this.#keeper.close();
    if (this.#incarnation > 0) {
      const gone = this.#client.deregister({ service, id, incarnation: this.#incarnation, reason: 'shut down' });
      await Promise.race([gone, sleep(goodbyeMs)]);
    }
    this.#client.close();
  }
}

function fail(error: unknown): void {
  report({ event: 'failed', message: error instanceof Error ? error.message : String(error) });
  process.exitCode = 1;
}

/** Resolves on SIGTERM, SIGINT or the end of stdin. */
function told(): Promise<void> {
  return new Promise((resolve) => {
    process.once('SIGTERM', resolve).once('SIGINT', resolve);
    process.stdin
      .once('end', resolve)
      .once('error', () => resolve())
      .resume();
  });
}

async function main(): Promise<void> {
  // The parent may exit first. That should cause a graceful shutdown, not a crash.
  process.stdout.on('error', () => undefined);
  const end = told();
  const { server, port } = await serve();
  report({ event: 'serving', address: `127.0.0.1:${port}` });
  const registration = new Registration(port);
  await registration.register(false).catch(fail);
  await end;
  // Deregister before closing, so that no client is sent to a closed server.
  await registration.close().catch(fail);
  server.forceShutdown();
}

await main();
// Exit even if stdin is still open.
process.exit();
