// A certificate identifies its owner by a URI. Its other names are ignored.
const memberPrefix = 'rollcall://member/';
const clientPrefix = 'rollcall://client/';

/** The member that a certificate names, however many other names it has. */
export function memberIn(subjectAltName: string | undefined): string | undefined {
  return nameIn(subjectAltName, memberPrefix);
}

export function clientIn(subjectAltName: string | undefined): string | undefined {
  return nameIn(subjectAltName, clientPrefix);
}

export function memberUri(memberId: string): string {
  return memberPrefix + memberId;
}

export function clientUri(name: string): string {
  return clientPrefix + name;
}

/** Node quotes any name that could be mistaken for two; quoted names never match. */
function nameIn(subjectAltName: string | undefined, prefix: string): string | undefined {
  const uris = (subjectAltName ?? '').split(', ').filter((name) => name.startsWith(`URI:${prefix}`));
  const [name, ...further] = uris.map((uri) => uri.slice('URI:'.length + prefix.length));
  return further.length === 0 && name !== undefined && /^[a-zA-Z0-9._@-]{1,64}$/.test(name) ? name : undefined;
}
