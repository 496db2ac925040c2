import type { Enforcement } from '../../client/types.ts';

/** `2027-03-21`, or `never`. */
export function dateOf(unixMs: number): string {
  return unixMs === 0 ? 'never' : new Date(unixMs).toISOString().slice(0, 10);
}

/** `2027-03-21 14:05 UTC`: some tokens are valid for minutes. */
export function formatDateTime(unixMs: number): string {
  return `${new Date(unixMs).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
}

const exceptions = 'Roles, credentials, roots and rules for callers still need an administrator.';
const enforcementTexts: Readonly<Record<Enforcement, string>> = {
  off: `Permissions are not enforced: requests need no role. ${exceptions}`,
  trial: `Permissions are in trial mode: members only log the requests that they would reject. ${exceptions}`,
  on: 'Permissions are enforced.',
  unrecognised: 'The cluster reports an enforcement mode that this version does not know.',
};

export function enforcementText(enforcement: Enforcement): string {
  return enforcementTexts[enforcement];
}
