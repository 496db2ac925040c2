import { type Random, shuffled } from '../../base/random.ts';
import { environmentValue } from '../../base/system-environment.ts';
import type { ClientOptions } from '../client-options.ts';
import { checkedAddress, checkedAddresses, localServers, splitAddresses } from './addresses.ts';

export interface MemberOrder {
  /** The option `servers`, or its default. */
  readonly given: readonly string[];
  /** All addresses, in the order of their use. */
  readonly addresses: readonly string[];
  /** How many of the first addresses are preferred. */
  readonly preferred: number;
  readonly spread: boolean;
}

/** @throws ClientError INVALID_FIELD */
export function memberOrderOf(options: ClientOptions, random: Random): MemberOrder {
  const { servers = environmentValue('ROLLCALL_SERVER') ?? localServers, preferredServers } = options;
  const given = checkedAddresses(listOf(servers));
  // The variable belongs to the cluster of ROLLCALL_SERVER, and `servers` may name another one.
  const inherited = options.servers === undefined ? environmentValue('ROLLCALL_PREFERRED_SERVER') : undefined;
  const field = preferredServers === undefined ? 'ROLLCALL_PREFERRED_SERVER' : 'preferredServers';
  const near = new Set(listOf(preferredServers ?? inherited ?? []).map((each) => checkedAddress(each, field)));
  // The default addresses may belong to different clusters, so all programs try them in the same order.
  const spread = options.spread !== false && given.join() !== localServers;
  // Each client has its own order, so that those that lose a member move to different ones.
  const groups = [[...near], given.filter((each) => !near.has(each))];
  const addresses = groups.flatMap((group) => (spread ? shuffled(group, random, 'member-order') : group));
  return { given, addresses: checkedAddresses(addresses), preferred: near.size, spread };
}

function listOf(addresses: string | readonly string[]): readonly string[] {
  return typeof addresses === 'string' ? splitAddresses(addresses) : addresses;
}
