import { WireReader } from '../../../src/base/encoding/wire-reader.ts';
import type { GrpcCalls } from '../../../test/kit/processes/grpc-calls.ts';

/** Where one member of etcd listens, as `host:port`. */
export interface EtcdMember {
  readonly id: string;
  readonly client: string;
  readonly peer: string;
  readonly dataDirectory: string;
}

/** Builds the command that starts a new or existing etcd member with default settings. */
export function etcdCommand(own: EtcdMember, initial: readonly Pick<EtcdMember, 'id' | 'peer'>[]): string[] {
  const settings = {
    name: own.id,
    'data-dir': own.dataDirectory,
    'listen-client-urls': `http://${own.client}`,
    'advertise-client-urls': `http://${own.client}`,
    'listen-peer-urls': `http://${own.peer}`,
    'initial-advertise-peer-urls': `http://${own.peer}`,
    // etcd reads this only if the data directory is empty.
    'initial-cluster': initial.map(({ id, peer }) => `${id}=http://${peer}`).join(','),
    'initial-cluster-state': 'new',
  };
  return ['etcd', ...Object.entries(settings).map(([name, value]) => `--${name}=${value}`)];
}

/** etcd member ids use all 64 bits, so they are compared as hex strings. */
export interface EtcdStatus {
  readonly member: string;
  readonly leader: string;
  readonly term: number;
  readonly applied: number;
}

/** Returns undefined if the member does not respond or has no leader. */
export async function fetchEtcdStatus(
  calls: GrpcCalls,
  address: string,
  timeoutMs: number = 1_000,
): Promise<EtcdStatus | undefined> {
  try {
    return readStatus(await calls.call(address, '/etcdserverpb.Maintenance/Status', new Uint8Array(0), timeoutMs));
  } catch {
    return undefined;
  }
}

/** Field numbers of StatusResponse and ResponseHeader in etcd's rpc.proto. */
function readStatus(bytes: Uint8Array): EtcdStatus | undefined {
  const reader = new WireReader(bytes);
  const status = { member: '', leader: '', term: 0, applied: 0 };
  while (reader.next()) {
    if (reader.field === 1) {
      const header = reader.message();
      while (header.next()) {
        if (header.field === 2) status.member = skipped(header, bytes);
        else header.skip();
      }
    } else if (reader.field === 4) status.leader = skipped(reader, bytes);
    else if (reader.field === 6) status.term = reader.uint();
    else if (reader.field === 7) status.applied = reader.uint();
    else reader.skip();
  }
  return status.leader === '' ? undefined : status;
}

/** Skips a field and returns its bytes in hex. */
function skipped(reader: WireReader, bytes: Uint8Array): string {
  const start = reader.offset;
  reader.skip();
  return Buffer.from(bytes.subarray(start, reader.offset)).toString('hex');
}
