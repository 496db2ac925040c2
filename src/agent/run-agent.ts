import { isIPv6 } from 'node:net';
import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../base/clock.ts';
import { shuffled } from '../base/random.ts';
import { SystemRandom } from '../base/system-random.ts';
import { SystemClock } from '../base/system-clock.ts';
import { letPoolRest } from '../base/system-pool.ts';
import { httpLimits, HttpServer } from '../daemon/http/http-server.ts';
import type { Route } from '../daemon/http/routes.ts';
import { parseNetwork } from '../daemon/net/targets.ts';
import { openLog } from '../daemon/telemetry/logger.ts';
import { agentHeaders } from '../frontends/consul/agent-protocol.ts';
import { BadRequest } from '../frontends/consul/parameters.ts';
import { DnsServer } from '../frontends/dns/dns-server.ts';
import { fileError } from './config/config-files.ts';
import type { Listener } from './config/consul-config.ts';
import { readConsulData } from './config/consul-data.ts';
import { type AgentFlags, checkPlaintext, readSettings, type Settings, startupOf } from './config/settings.ts';
import { agentLimits } from './limits.ts';
import { LocalAgent } from './local-agent.ts';
import { type AgentLog, messageOf } from './log.ts';
import { HttpTransport } from './members/transport.ts';
import { StateFile } from './node/state-file.ts';
import { Quotas } from '../domain/limits/shared-quota.ts';

/** Subscribes to the signals of the process. */
type OnSignal = (listener: (signal: string) => void) => unknown;

const stopGraceMs = 1_000;
const warningEveryMs = 60_000;

/** Runs an agent until it is stopped by a signal or leaves. Rejects if it cannot start. */
export async function runAgent(flags: AgentFlags, onSignal: OnSignal): Promise<void> {
  letPoolRest();
  const clock = new SystemClock();
  const output = openLog({ level: 'info', format: 'auto', memberId: 'agent', clock });
  const log: AgentLog = output.logger;
  const servers: (HttpServer | DnsServer)[] = [];
  const listen = async ({ hosts, port }: Listener, create: () => HttpServer | DnsServer): Promise<string> => {
    const addresses: string[] = [];
    for (const host of port < 0 ? [] : hosts) {
      const server = create();
      servers.push(server);
      addresses.push(`${isIPv6(host) ? `[${host}]` : host}:${await server.start(host, port)}`);
    }
    return addresses.join(' ');
  };
  let stop = (_signal: string): void => undefined;
  const stopped = new Promise<string>((resolve) => (stop = resolve));
  let running: LocalAgent | undefined;
  onSignal((signal) => {
    if (signal === 'SIGHUP') running?.reload().catch((error: unknown) => log.warn(`reload: ${messageOf(error)}`));
    else if (!signal.startsWith('SIGUSR')) stop(signal);
  });
  try {
    const { agent, startup } = await createAgent(flags, clock, log, () => stop(''));
    const dns = await listen(startup.dns, () => dnsServer(agent, clock, log));
    const http = await listen(startup.http, () => httpServer(agent, clock, log));
    running = agent;
    output.logger.info({ node: startup.name, address: startup.address, http, dns }, 'listening');
    await agent.leaveOn(await Promise.race([stopped, agent.start().then(() => stopped)]));
  } catch (error) {
    throw error instanceof BadRequest ? fileError('the definitions', error.message) : error;
  } finally {
    await Promise.all(servers.map(async (server) => server.stop(stopGraceMs)));
    await running?.stop();
    await output.close(stopGraceMs);
  }
}

async function createAgent(
  flags: AgentFlags,
  clock: Clock,
  log: AgentLog,
  onLeft: () => void,
): Promise<{ readonly agent: LocalAgent; readonly startup: Settings['startup'] }> {
  checkPlaintext(flags);
  const file = await StateFile.open(flags.dataDir, log);
  const config = await readSettings(flags, log, file.importedTokens);
  let { credentials, importedTokens: tokens } = config;
  const startup = await startupOf(flags, config);
  const { address, dataDirectory, name } = startup;
  const imports = file.saved === undefined && dataDirectory !== '';
  const headers = {
    [agentHeaders.node]: name,
    [agentHeaders.address]: address,
    [agentHeaders.key]: await file.keyFor(name, address),
    [agentHeaders.scoped]: '1',
  };
  // Agents with the same list spread over the members.
  const spread = (members: readonly URL[] = []): URL[] => shuffled(members, new SystemRandom(), 'member-order');
  const agent = new LocalAgent({
    clock,
    log,
    name,
    address,
    config,
    onLeft,
    members: spread(flags.members),
    preferredMembers: spread(flags.preferredMembers),
    transport: new HttpTransport(headers, () => credentials),
    saved: imports ? await readConsulData(dataDirectory, config, log) : file.saved,
    save: (state) => file.save({ tokens, ...state }),
    readConfig: async () => {
      const changed = await readSettings(flags, log, tokens);
      if (!isDeepStrictEqual(changed.startup, config.startup)) log.warn('a new name, address or port needs a restart');
      const onAccepted = (): void => {
        ({ credentials, importedTokens: tokens } = changed);
      };
      return { onAccepted, ...changed };
    },
  });
  return { agent, startup };
}

function httpServer(agent: LocalAgent, clock: Clock, log: AgentLog): HttpServer {
  const { connectionsMax, requestsMax } = agentLimits;
  const overloaded = limitedWarning(clock, log);
  const crowded = limitedWarning(clock, log);
  const route: Route = {
    path: '/v1/',
    text: "Consul's HTTP API",
    isPrefix: true,
    methods: ['GET', 'HEAD', 'PUT', 'POST', 'DELETE'],
    respond: (request) =>
      agent.http.respond(request, () => {
        // The path shows whose request it was. The query may hold a token.
        const [path = ''] = (request.url ?? '').split('?', 1);
        overloaded(
          `${requestsMax} requests are in flight, so the token with the most got 429 for ${path.slice(0, 100)}`,
        );
      }),
  };
  // Consul keeps idle connections open, and not every client retries when one is closed.
  const reuse = { requestsPerConnectionMax: 0, keepAliveTimeoutMs: 600_000 };
  const limits = { ...httpLimits, ...reuse, connectionsMax };
  return new HttpServer({
    quotas: new Quotas(),
    routes: [route],
    clock,
    limits,
    closesIdleAtLimit: true,
    onConnectionLimit: () =>
      crowded(`${connectionsMax} connections are open, so one was closed; look for a program that leaks them`),
    onError: (error) => log.error(error),
  });
}

function limitedWarning(clock: Clock, log: AgentLog): (message: string) => void {
  let nextMs = -Infinity;
  let omitted = 0;
  return (message) => {
    if (clock.monotonicMs() < nextMs) omitted += 1;
    else {
      log.warn(omitted === 0 ? message : `${message} (${omitted} more since the last warning)`);
      nextMs = clock.monotonicMs() + warningEveryMs;
      omitted = 0;
    }
  };
}

function dnsServer(agent: LocalAgent, clock: Clock, log: AgentLog): DnsServer {
  return new DnsServer({
    quotas: new Quotas(),
    responder: agent.dns,
    clock,
    // As in Consul, the listen address decides who can query.
    networks: ['0.0.0.0/0', '::/0'].flatMap((text) => parseNetwork(text) ?? []),
    queriesPerSecondMax: agentLimits.dnsQueriesPerSecondMax,
    onQuery: () => undefined,
    onError: (error) => log.error(error),
  });
}
