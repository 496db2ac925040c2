import { BadRequest } from '../../frontends/consul/parameters.ts';
import type { KnownPermissions } from '../members/known-permissions.ts';
import type { LocalCheck, LocalService } from './definitions.ts';

// Teams that share the agent may use one id for different services. These functions resolve such an id for a token.

/** @throws BadRequest if the token may change several of these registrations, and has made none of them. */
export async function checkUnambiguous(
  candidates: readonly (LocalService | LocalCheck)[],
  token: string | undefined,
  permissions: KnownPermissions,
): Promise<void> {
  if (candidates.length < 2 || candidates.some((each) => each.token === token)) return;
  await permissions.load(token);
  const changeable = candidates.filter(({ service }) => permissions.allowed(token, 'register')(service));
  if (changeable.length > 1) throw ambiguousId(changeable, 'Nothing was changed. Send the token that registered it');
}

/** Resolves a shared id for a read or an alias: to the token's own services, or else to those that it may read. */
export function servicesMeant(
  candidates: readonly LocalService[],
  token: string | undefined,
  permissions: KnownPermissions,
): readonly LocalService[] {
  const mayRegister = permissions.allowed(token, 'register');
  const own = candidates.filter(({ service }) => mayRegister(service));
  // Another team's service must not take the place of one that has gone.
  if (own.length > 0 || candidates.some(({ formerUsers = [] }) => formerUsers.some(mayRegister))) return own;
  return candidates.filter(({ service }) => permissions.allowed(token, 'read')(service));
}

export function ambiguousId(found: readonly (LocalService | LocalCheck)[], nextStep: string): BadRequest {
  const names = found.map(({ service }) => service).join(', ');
  return new BadRequest(
    `Ambiguous ID ${JSON.stringify(found[0]?.id)}: several services on this node use it (${names}). ${nextStep}, or ` +
      'give each a unique id',
  );
}
