import type { Header } from '../../client/types.ts';

/** The JSON output fields taken from the header of a write response. */
export function writtenBy({ clusterId, member, revision }: Header): Pick<Header, 'clusterId' | 'member' | 'revision'> {
  return { revision, member, clusterId };
}
