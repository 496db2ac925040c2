// Registers an instance, discovers a service, or watches it. Prints JSON, one object a line.
import { randomUUID } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { status } from '@grpc/grpc-js';
import { Members } from './members.js';

const usage = `usage:
  register SERVICE ID HOST:PORT [--ttl 10] [--tag TAG]... [--version VERSION]
  register-once SERVICE PORT [--ttl 10] [--request-id ID]
  discover SERVICE [--tag TAG]... [--version RANGE]
  watch SERVICE [--tag TAG]... [--version RANGE]
with --server HOST:PORT,HOST:PORT or ROLLCALL_SERVER for the members`;

/** Keeps an instance registered until SIGTERM or Ctrl-C, which deregisters it. */
async function register(members, instance, ttlMs) {
  const stop = new AbortController();
  onSignal(() => {
    stop.abort();
    // The instance ends by its time to live in any case.
    setTimeout(() => fail('not deregistered in time'), 10_000).unref();
  });
  let incarnation = 0;
  while (!stop.signal.aborted) {
    const registered = await members.call('register', {
      instance,
      ttlMs,
      // The first time it takes the id over. It comes back only if nobody else has taken the id meanwhile.
      ifAbsent: incarnation !== 0,
      // All attempts of this call have one id, so that the instance is registered once.
      requestId: randomUUID(),
    });
    incarnation = registered.incarnation;
    report('registered', { incarnation });
    await keepAlive(members, registered, stop.signal);
  }
  const { service, id } = instance;
  await members.call('deregister', { key: { service, id }, incarnation, requestId: randomUUID() });
  report('deregistered');
}

/** Renews the lease of an instance. Returns when the lease has ended, or at `stop`. */
async function keepAlive(members, { leaseId, ttlMs, header }, stop) {
  for (;;) {
    await pause(ttlMs / 3, undefined, { signal: stop }).catch(() => undefined);
    if (stop.aborted) return;
    try {
      await members.call('renewLease', { leaseId, clusterId: header.clusterId });
    } catch (error) {
      // The instance is gone: the machine slept for longer than the time to live, or somebody removed it.
      if (error.code === status.NOT_FOUND) return;
      throw error;
    }
  }
}

/** The smallest registration: the member chooses what is left out, and returns it. */
async function registerOnce(members, service, port, ttlMs, requestId) {
  const request = { instance: { service, endpoints: [{ port }] }, ttlMs, requestId };
  const { instance, incarnation, leaseId } = await members.call('register', request, 10_000);
  report('registered', { ...factsOf({ spec: instance, meta: { incarnation } }), leaseId });
}

async function discover(members, service, filter) {
  const instances = [];
  let page = { nextPageToken: '' };
  do {
    page = await members.call('discover', { service, filter, pageToken: page.nextPageToken }, 10_000);
    instances.push(...page.instances);
  } while (page.nextPageToken !== '');
  for (const view of instances) report('instance', factsOf(view));
  report('discovered', { instances: instances.length, revision: page.firstRevision, member: page.header.member });
}

/** Prints the instances and every change, over lost members, without a gap or a repeat. */
async function watch(members, service, filter) {
  onSignal(() => process.exit(0));
  const ids = new Set();
  // An acknowledgement promises that drained instances get no more calls.
  const create = { watchId: 1, service, filter: { ...filter, callable: true }, progressIntervalMs: 2_000 };
  for (let failures = 0; ; failures++) {
    const stream = members.watch();
    // Cancelling the stream at the end is an error of the stream as well.
    stream.on('error', () => undefined);
    const silence = setTimeout(() => stream.destroy(new Error('says nothing')), 6_000);
    try {
      stream.write({ create });
      let events = [];
      for await (const response of stream) {
        silence.refresh();
        const { kind, errorMessage, header } = response;
        if (kind === 'WATCH_BATCH_KIND_ENDED') throw new Error(errorMessage);
        if (header.ageMs > 6_000) throw new Error('has lost the other members');
        if (failures > 0) console.error('works again');
        failures = 0;
        events.push(...response.events);
        // A large batch comes in parts.
        if (response.more) continue;
        apply(ids, response, events);
        events = [];
        // All was received up to here: the next stream goes on behind it.
        create.resumeRevision = response.toRevision;
        create.clusterId = header.clusterId;
        stream.write({ ack: { watchId: 1, revision: response.toRevision } });
      }
      throw new Error('has ended the watch');
    } catch (error) {
      await members.next(error, failures);
    } finally {
      clearTimeout(silence);
      stream.cancel();
    }
  }
}

/** Brings the ids to what is there after a batch, and prints the changes. */
function apply(ids, batch, events) {
  const kind = shortName(batch.kind);
  // Only a sign of life.
  if (kind === 'progress') return;
  // Both hold all that is there.
  if (kind === 'snapshot' || kind === 'reset') ids.clear();
  // A batch may also remove what was never here.
  const changes = events.filter(({ instance, key }) =>
    instance === null ? ids.delete(key.id) : ids.add(instance.spec.id),
  );
  const { fromRevision, toRevision, coalesced, header } = batch;
  report(kind, { fromRevision, toRevision, coalesced, instances: ids.size, member: header.member });
  for (const change of changes) report(shortName(change.kind), { revision: change.revision, ...factsOfChange(change) });
}

function factsOfChange({ kind, instance, key, incarnation, cause, reason }) {
  if (instance !== null) return factsOf(instance);
  const facts = { id: key.id, incarnation };
  return kind === 'WATCH_EVENT_KIND_LEAVES' ? facts : { ...facts, cause: shortName(cause), reason };
}

function factsOf({ spec, meta }) {
  const endpoints = spec.endpoints.map(({ name, protocol, address, port }) => {
    return `${name}=${protocol}://${address.includes(':') ? `[${address}]` : address}:${port}`;
  });
  return { id: spec.id, endpoints, version: spec.version, tags: spec.tags, incarnation: meta.incarnation };
}

/** `lease-expired` for REMOVAL_CAUSE_LEASE_EXPIRED. */
function shortName(name) {
  return name
    .replace(/^(WATCH_BATCH_KIND|WATCH_EVENT_KIND|REMOVAL_CAUSE)_/, '')
    .toLowerCase()
    .replaceAll('_', '-');
}

function report(event, facts) {
  console.log(JSON.stringify({ event, ...facts }));
}

function onSignal(action) {
  process.once('SIGTERM', action).once('SIGINT', action);
}

function fail(message, code = 1) {
  console.error(message);
  process.exit(code);
}

/** Starts the command that the arguments name; undefined if they name none. */
function start([command, service, ...rest], { server, tag: tags, version, ttl, 'request-id': requestId }) {
  if (service === undefined) return undefined;
  const members = new Members(server.split(','));
  const ttlMs = Math.round(Number(ttl) * 1_000);
  const filter = { tags, versionRange: version };
  if (command === 'discover' && rest.length === 0) return discover(members, service, filter);
  if (command === 'watch' && rest.length === 0) return watch(members, service, filter);
  if (command === 'register-once' && rest.length === 1) {
    return registerOnce(members, service, Number(rest[0]), ttlMs, requestId);
  }
  const [id, place = ''] = rest;
  const [, address, port] = /^\[?(.+?)\]?:(\d+)$/.exec(place) ?? [];
  if (command !== 'register' || port === undefined || rest.length !== 2) return undefined;
  const endpoints = [{ name: 'main', protocol: 'grpc', address, port: Number(port) }];
  return register(members, { service, id, endpoints, version, tags }, ttlMs);
}

function parse(args) {
  const server = process.env.ROLLCALL_SERVER || '127.0.0.1:7400,127.0.0.1:7410,127.0.0.1:7420,127.0.0.1:7430';
  const options = {
    server: { type: 'string', default: server },
    tag: { type: 'string', multiple: true, default: [] },
    version: { type: 'string', default: '' },
    ttl: { type: 'string', default: '10' },
    'request-id': { type: 'string', default: randomUUID() },
  };
  try {
    return parseArgs({ args, options, allowPositionals: true });
  } catch (error) {
    return fail(`${error.message}\n${usage}`, 2);
  }
}

const { positionals, values } = parse(process.argv.slice(2));
try {
  await (start(positionals, values) ?? fail(usage, 2));
} catch (error) {
  fail(error.message);
}
