import * as z from 'zod';
import { listOf } from '../../base/checked-list.ts';
import { defaultDomains } from '../../frontends/dns/names.ts';
import { wireNames } from '../../frontends/grpc/client-wire.ts';
import { grpcLimits } from '../../frontends/grpc/limits.ts';
import { parseNetwork } from '../../daemon/net/targets.ts';
import { authSchema } from './auth-config.ts';
import { apiLimits } from '../../domain/limits/api-limits.ts';
import { raftDefaults } from '../../core/raft/config.ts';
import { segmentBytesDefault } from '../../core/storage/log/segment.ts';
import { watchHubLimits } from '../../core/watch/watch-limits.ts';
import {
  byteCount,
  choice,
  clusterName,
  directory,
  duration,
  entryName,
  file,
  flag,
  hostName,
  listenAddress,
  memberId,
  nameServer,
  network,
  optionalByteCount,
  optionalDirectory,
  optionalListenAddress,
  reachableAddress,
  wholeNumber,
} from '../../daemon/config/config-fields.ts';
import { tracingSchema } from '../../daemon/config/tracing-config.ts';

const kib = 1024;
const mib = 1024 * kib;
const gib = 1024 * mib;
const hourMs = 3_600_000;

/** More voters slow down each write without a practical gain in safety. */
export const initialMembersMax = 9;

const initialMember = z.strictObject({ id: memberId(), peer: reachableAddress(), client: reachableAddress() });

/** The most addresses that a client accepts. */
const joinMax = 64;

const networksMax = 100;

const networks = () =>
  listOf(network(), {
    other: 'write a list of networks, such as ["10.0.0.0/8"]',
    max: networksMax,
    tooMany: `has more than ${networksMax} networks; write larger ones`,
  });

const domainsMax = 16;

const nameServersMax = 3;

const webNamesMax = 100;

/** A client may have sent the same command many times. */
const skipEntriesMax = 1_000;

/** The largest entry fits one frame of 4 MiB, and a frame lies within one segment. */
const segmentBytesMin = 4 * mib;

/**
 * The configuration file of one member. This is the only place for the defaults of optional keys. cluster-configs/
 * describes every key, and `npm run docs:api` joins the two.
 */
export const configSchema = z.strictObject({
  memberId: memberId(),
  dataDirectory: directory(),
  initialMembers: listOf(initialMember, {
    other: 'write a list with id, peer and client of each member',
    empty: 'is empty; write id, peer and client of each member, including this one',
    max: initialMembersMax,
    tooMany: `has more than ${initialMembersMax} members; use 3 or 5`,
  }),
  listen: z.strictObject({
    client: listenAddress(),
    peer: listenAddress(),
    http: listenAddress(),
    web: optionalListenAddress().default(''),
    webNames: listOf(hostName(), {
      other: 'write a list of host names, such as ["registry.example.com"]',
      max: webNamesMax,
      tooMany: `has more than ${webNamesMax} names; clients can use the address of a member`,
    }).default([]),
    trustedProxies: networks().default([]),
    dns: optionalListenAddress().default(''),
    wire: choice(wireNames).default('rollcall'),
  }),
  clusterName: clusterName().default('dc1'),
  remoteTokens: directory().default('remote-tokens'),
  join: listOf(reachableAddress(), {
    other: 'write a list of addresses for clients, such as ["127.0.0.1:7410"]',
    max: joinMax,
    tooMany: `has more than ${joinMax} addresses; a few members are enough`,
  }).default([]),
  learner: flag().default(false),
  rejoin: flag().default(false),
  tls: z
    .strictObject({
      certificate: file().default(''),
      key: file().default(''),
      memberCa: file().default(''),
      clientCa: file().default(''),
      anonymousClients: flag().default(false),
      localPlaintext: flag().default(true),
    })
    .prefault({}),
  insecure: flag().default(false),
  auth: authSchema,
  checks: z
    .strictObject({
      enabled: flag().default(true),
      networks: networks().default([]),
    })
    .prefault({}),
  dns: z
    .strictObject({
      domains: listOf(hostName(), {
        other: 'write a list of domains, such as ["consul"]',
        empty: 'is empty; write a domain, such as "consul"',
        max: domainsMax,
        tooMany: `has more than ${domainsMax} domains; remove some`,
      }).default([...defaultDomains]),
      nameServers: listOf(nameServer(), {
        other: 'write a list of addresses, such as ["10.0.0.2:53"]',
        max: nameServersMax,
        tooMany: `has more than ${nameServersMax} name servers; remove some`,
      }).default([]),
      forward: flag().default(false),
      networks: networks().default(['127.0.0.0/8', '::1'].flatMap((text) => parseNetwork(text) ?? [])),
      queriesPerSecondMax: wholeNumber(1, 1_000_000, 'queries').default(2_000),
      ttlSeconds: wholeNumber(0, 3_600, 'seconds').default(5),
    })
    .prefault({}),
  audit: z
    .strictObject({ file: file().default(''), maxBytes: byteCount(64 * kib, 16 * gib).default(64 * mib) })
    .prefault({}),
  backup: z
    .strictObject({
      directory: optionalDirectory().default(''),
      every: duration('1m', '7d').default(24 * hourMs),
      keep: wholeNumber(1, 1_000, 'backups').default(7),
    })
    .prefault({}),
  tracing: tracingSchema,
  stopGraceMs: wholeNumber(0, hourMs, 'ms').default(5_000),
  consensusThread: flag().default(true),
  raft: z
    .strictObject({
      tickMs: wholeNumber(5, 1_000, 'ms').default(50),
      heartbeatTicks: wholeNumber(1, 100, 'ticks').default(raftDefaults.heartbeatTicks),
      electionTicksMin: wholeNumber(2, 1_000, 'ticks').default(raftDefaults.electionTicksMin),
      electionTicksMax: wholeNumber(3, 2_000, 'ticks').default(raftDefaults.electionTicksMax),
    })
    .prefault({}),
  limits: z
    .strictObject({
      memoryBytes: optionalByteCount(256 * mib).default('auto'),
      callsInFlightMax: wholeNumber(1, 1_000_000, 'calls').default(apiLimits.callsInFlightMax),
      callsPerIdentityMax: wholeNumber(1, 1_000_000, 'calls').default(apiLimits.callsPerIdentityMax),
      connectionsMax: wholeNumber(1, 1_000_000, 'connections').default(grpcLimits.connectionsMax),
      connectionsPerAddressMax: wholeNumber(1, 1_000_000, 'connections').default(grpcLimits.connectionsPerAddressMax),
      streamsPerConnectionMax: wholeNumber(1, 100_000, 'streams').default(grpcLimits.streamsPerConnectionMax),
      watchesPerConnectionMax: wholeNumber(1, 100_000, 'watches').default(watchHubLimits.watchesPerStreamMax),
      watchBacklogBytesMax: byteCount(64 * kib, gib).default(watchHubLimits.backlogBytesMax),
    })
    .prefault({}),
  log: z
    .strictObject({
      level: choice(['debug', 'info', 'warn', 'error']).default('info'),
      format: choice(['auto', 'json', 'pretty']).default('auto'),
      slowMs: wholeNumber(1, hourMs, 'ms').default(500),
    })
    .prefault({}),
  storage: z
    .strictObject({
      segmentBytes: byteCount(segmentBytesMin, 256 * mib, 4 * kib).default(segmentBytesDefault),
      logKeepBytes: byteCount(mib, 64 * gib).default(64 * mib),
      flushIntervalMs: wholeNumber(10, 60_000, 'ms').default(100),
      unflushedBytesMax: byteCount(16 * mib, 16 * gib).default(256 * mib),
      stateBytesMax: byteCount(mib, 64 * gib).default(2 * gib),
      skipEntries: listOf(entryName(), {
        other: 'write a list of entries, such as [1234:0123456789abcdef]',
        max: skipEntriesMax,
        tooMany: `has more than ${skipEntriesMax} entries; remove those that the log reports as no longer needed`,
      }).default([]),
    })
    .prefault({}),
});

/** A validated configuration with defaults applied. Addresses are parsed; `dataDirectory` is not expanded. */
export type CheckedConfig = z.output<typeof configSchema>;

/** One key of the schema that has a value, e.g. `raft.tickMs`, or `initialMembers[].id`. */
export interface ConfigKey {
  readonly path: string;
  /** Undefined: the key is required. */
  readonly defaultValue: unknown;
}

/** All keys that have a value, in the order of the schema. */
export function configKeys(): ConfigKey[] {
  return keysOf(configSchema, '');
}

function keysOf(schema: z.core.$ZodType, path: string): ConfigKey[] {
  if (schema instanceof z.ZodPrefault) return keysOf(schema.def.innerType, path);
  if (schema instanceof z.ZodArray) return keysOf(schema.def.element, `${path}[]`);
  if (schema instanceof z.ZodObject) {
    const prefix = path === '' ? '' : `${path}.`;
    return Object.entries(shapeOf(schema)).flatMap(([name, inner]) => keysOf(inner, `${prefix}${name}`));
  }
  return [{ path, defaultValue: schema instanceof z.ZodDefault ? schema.def.defaultValue : undefined }];
}

function shapeOf(schema: z.ZodObject): Readonly<Record<string, z.core.$ZodType>> {
  return schema.def.shape;
}
