/** The address of a member. It uses three consecutive ports: client, peer and HTTP. */
export interface PlannedMember {
  readonly id: string;
  readonly host: string;
  readonly port: number;
}

/** All interfaces, unless the host is a loopback address. */
export function listenHostOf(host: string): string {
  if (host === 'localhost' || host.startsWith('127.') || host === '::1') return host;
  return host.includes(':') ? '::' : '0.0.0.0';
}

function at(host: string, port: number): string {
  return host.includes(':') ? `"[${host}]:${port}"` : `${host}:${port}`;
}

/** @param join_ Client addresses of the running cluster; empty for an initial member. */
export function configurationOf(
  { id, host, port }: PlannedMember,
  members: readonly PlannedMember[],
  join_: readonly string[],
): string {
  const own = listenHostOf(host);
  const listed = members.map(
    (member) => `  - id: ${member.id}
    peer: ${at(member.host, member.port + 1)}
    client: ${at(member.host, member.port)}
`,
  );
  const joins =
    join_.length === 0 ? '' : `# The running cluster that this member joins.\njoin: ${JSON.stringify(join_)}\n`;
  return `# Member ${id}. Start it with: rollcall serve --config member.yaml
# cluster-configs/single.yaml in the package explains every key.
memberId: ${id}
# The log and state of this member. Relative to this file, or to /var/lib/rollcall if that is in /etc/rollcall.
dataDirectory: data/${id}
# The same in the file of every member.
initialMembers:
${listed.join('')}${joins}listen:
  client: ${at(own, port)}
  peer: ${at(own, port + 1)}
  http: ${at(own, port + 2)}
  # The web UI, the HTTP API and metrics of services: docs/operating/web-ui.md
  # web: ${at(own, port + 3)}
# Relative to this file. The member takes renewed files within seconds.
tls:
  certificate: member.crt
  key: member.key
  memberCa: members-ca.crt
  clientCa: clients-ca.crt
# Your own certificate may do everything, and every other client needs a role: docs/operating/access.md.
auth:
  administrators: [cert:operator]
  enforce: true
`;
}
