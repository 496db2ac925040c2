import { stringify } from 'yaml';

/** Where one member listens and is found. */
export interface MemberEndpoints {
  readonly id: string;
  /** The `host:port` advertised to peers and to clients in the same network. */
  readonly peer: string;
  readonly client: string;
  readonly listen: { readonly client: string; readonly peer: string; readonly http: string };
  readonly dataDirectory: string;
}

/** More than a run ever writes: the whole log is read at its end. */
const logKeepBytes = '4 GiB';

/** Builds an ordinary member configuration, except that the whole log is retained. */
export function memberConfiguration(
  own: MemberEndpoints,
  initial: readonly MemberEndpoints[],
  segmentBytes: string,
): string {
  const isInitial = initial.some(({ id }) => id === own.id);
  const listed = isInitial ? initial : [own];
  return stringify({
    memberId: own.id,
    dataDirectory: own.dataDirectory,
    initialMembers: listed.map(({ id, peer, client }) => ({ id, peer, client })),
    ...(isInitial ? {} : { join: initial.map(({ client }) => client) }),
    listen: own.listen,
    insecure: true,
    storage: { logKeepBytes, segmentBytes },
  });
}
