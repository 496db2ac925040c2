import { unauthenticated } from '../../registry/auth/access.ts';
import type { IsNamed } from '../../registry/auth/company-login.ts';
import { personProblem } from '../../domain/security/person-names.ts';

export type Claims = Readonly<Record<string, unknown>>;

/** Keeps a token below 4 KiB. All headers together may have 8 KiB, and a company's cookies need their share. */
const groupsBytesMax = 2_048;

/** The claim of that name, or else at that path, such as `realm_access.roles`. */
export function claimAt(claims: Claims, name: string): unknown {
  if (Object.hasOwn(claims, name)) return claims[name] ?? undefined;
  let value: unknown = claims;
  for (const part of name.split('.')) {
    value = typeof value === 'object' && value !== null && Object.hasOwn(value, part) ? (value as Claims)[part] : null;
  }
  return value ?? undefined;
}

/** Throws UNAUTHENTICATED unless each claim has, or lists, one of its accepted values. */
export function checkRequired(claims: Claims, required: Readonly<Record<string, readonly string[]>>): void {
  for (const [name, accepted] of Object.entries(required)) {
    const claim = claimAt(claims, name);
    const values = typeof claim === 'boolean' ? [claim] : namesIn(claim);
    if (values.some((value) => accepted.includes(String(value)))) continue;
    const cause = claim === undefined ? `has no claim "${name}"` : `has another "${name}"`;
    throw unauthenticated(`your account ${cause}, so auth.oidc.requiredClaims rejects it; use your company's account`);
  }
}

/** The hosts of Microsoft Graph. Its user info has only what the ID token has, and firewalls often block it. */
const graphHosts = [
  'graph.microsoft.com',
  'graph.microsoft.us',
  'dod-graph.microsoft.us',
  'microsoftgraph.chinacloudapi.cn',
];

/** Whether the user info at `endpoint` may have a wanted claim that the ID token lacks. */
export function needsUserInfo(endpoint: string, idToken: Claims | undefined, wanted: readonly string[]): boolean {
  if (idToken === undefined) return true;
  const { hostname } = new URL(endpoint);
  if (graphHosts.includes(hostname)) return false;
  const missing = wanted.filter((claim) => claimAt(idToken, claim) === undefined);
  // Google has no groups anywhere.
  return missing.some((claim) => claim !== 'groups' || hostname !== 'openidconnect.googleapis.com');
}

/** The person's identity. Throws UNAUTHENTICATED. @param nameClaim '': a verified email address. */
export function actorOf(claims: Claims, nameClaim: string, warn: (text: string) => void): string {
  const name = claimAt(claims, nameClaim || 'email');
  if (nameClaim !== '' && nameClaim !== 'email') {
    if (typeof name === 'string' || typeof name === 'number') return checked(`user:${name}`, nameClaim);
    const sent = Object.keys(claims).toSorted().join(', ').slice(0, 300);
    throw unauthenticated(`the provider sent no claim "${nameClaim}", only ${sent}; see auth.oidc.nameClaim`);
  }
  // Anybody could enter a colleague's address. Some providers send the flag as text.
  const flag = String(claims['email_verified']);
  const isAddress = typeof name === 'string' && /^[^:]+@[^:]+$/.test(name);
  if (isAddress && (nameClaim === '' ? flag === 'true' : flag !== 'false')) return checked(`user:${name}`, 'email');
  const cause = isAddress ? 'has not verified your email address' : 'sent no email address';
  warn(`the provider ${cause}, so you are named by its id; an administrator can set auth.oidc.nameClaim`);
  return checked(`user:sub:${String(claims['sub'])}`, 'sub');
}

function checked(actor: string, claim: string): string {
  const problem = personProblem(actor);
  if (problem === undefined) return actor;
  throw unauthenticated(`your claim "${claim}" ${problem}; an administrator can set auth.oidc.nameClaim`);
}

/** The person's groups as identities, sorted. */
export function groupsOf(
  claims: Claims,
  groupsClaim: string,
  isNamed: IsNamed,
  warn: (text: string) => void,
): readonly string[] {
  const claim = claimAt(claims, groupsClaim);
  if (claim === undefined) {
    const isTooLong = claimAt(claims, `_claim_names.${groupsClaim}`) !== undefined;
    const next = 'an administrator can let it send only the groups that are assigned to this application';
    warn(
      isTooLong
        ? `you have no groups here, since you are in more than the provider puts into a token; ${next}`
        : `you have no groups, since the provider sent no claim "${groupsClaim}"; if you are in some, see auth.oidc.groupsClaim and scopes`,
    );
    return [];
  }
  const names = namesIn(claim).map((name) => `group:${name}`);
  const all = [...new Set(names)].filter((group) => personProblem(group) === undefined);
  let bytes = 0;
  const kept = [...all.filter(isNamed), ...all.filter((group) => !isNamed(group))].filter((group) => {
    bytes += Buffer.byteLength(JSON.stringify(group)) + 1;
    return bytes <= groupsBytesMax;
  });
  if (kept.length < all.length) {
    warn(`only ${kept.length} of your ${all.length} groups fit into a token, first those that roles name`);
  }
  return kept.toSorted();
}

/** Providers send a list, a single name, or a map by name. */
function namesIn(claim: unknown): readonly (number | string)[] {
  const items: readonly unknown[] = Array.isArray(claim)
    ? claim
    : typeof claim === 'object' && claim !== null
      ? Object.keys(claim)
      : [claim];
  return items.filter((item) => typeof item === 'string' || typeof item === 'number');
}
