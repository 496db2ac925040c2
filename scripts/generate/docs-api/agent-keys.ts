// The agent reads Consul's files. It has a list of known keys, but neither a schema nor an example with all of them.
import { consulConfigOf } from '../../../src/agent/config/consul-config.ts';
import { isList, type Keys } from '../../../src/agent/config/known-keys.ts';
import { code } from './markdown.ts';

/** Synonyms share an entry, with a space between them. */
type Descriptions = Readonly<Record<string, readonly [values: string, byDefault: string, meaning: string]>>;

const { dns, http } = consulConfigOf([], false, () => {}).startup;
const flag = '`true` or `false`';
const addresses = 'IP addresses or templates, with spaces';
const port = 'integer, up to 65535';

const root: Descriptions = {
  node_name: ['text, up to 128 characters', 'the host name', 'The name of this node, unique in the cluster.'],
  node_meta: ['map of text', '', 'The metadata of the node.'],
  advertise_addr: [
    'IP address or template',
    '`bind_addr`',
    'The address of the node, and of its services that have none.',
  ],
  bind_addr: [
    'IP address or template',
    'the address that reaches the members',
    'Only the default of `advertise_addr`.',
  ],
  client_addr: [addresses, code(http.hosts.join(' ')), 'Where the agent serves HTTP and DNS.'],
  'addresses.http': [addresses, '`client_addr`', 'Where it serves HTTP.'],
  'addresses.dns': [addresses, '`client_addr`', 'Where it serves DNS.'],
  'ports.http': [port, code(`${http.port}`), "The port of Consul's HTTP API. -1 turns it off."],
  'ports.dns': [port, code(`${dns.port}`), 'The DNS port. -1 turns it off.'],
  data_dir: ['path', '', "Consul's data directory. The agent imports its registrations at the first start."],
  'enable_local_script_checks enable_script_checks': [flag, '`false`', 'Run the scripts of checks in these files.'],
  leave_on_terminate: [flag, '`false`', 'On SIGTERM, remove the node and its services before stopping.'],
  skip_leave_on_interrupt: [flag, '`true`', '`false` does the same on SIGINT.'],
  'http_config.block_endpoints': ['list of text', '', 'Requests whose path begins with one of these get 403.'],
  'http_config.allow_write_http_from': ['list of networks', 'all', 'Other addresses may use only `GET` and `HEAD`.'],
  'acl.enable_token_persistence': [flag, '`false`', 'At the first start, import `acl-tokens.json` from `data_dir`.'],
  'acl.tokens.default': ['text', '', 'The token for requests of programs that send none.'],
  'acl.tokens.agent': ['text', 'the default token', "The agent's own token."],
  'acl.tokens.config_file_service_registration': ['text', 'the default token', 'The token for definitions in files.'],
  'service services': ['one [service](#agent-service) or a list', '', 'The services of this node, from all files.'],
  'check checks': ['one [check](#agent-check) or a list', '', 'Checks of the node, or of the service in `service_id`.'],
};

const service: Descriptions = {
  name: ['text', 'required', 'The name by which callers find the service.'],
  id: ['text', '`name`', 'The id of this instance, unique on the node.'],
  address: ['text', "the node's address", 'The host at which callers reach it.'],
  port: [port, '`0`', 'The port at which callers reach it.'],
  socket_path: ['text', '', "The path of a Unix socket, for Consul's clients."],
  tagged_addresses: ['map of `address` and `port`', '', "Further addresses for Consul's clients, such as `wan`."],
  tags: ['list of text', '', 'Labels by which callers can filter.'],
  meta: ['map of text', '', 'The metadata of the instance.'],
  enable_tag_override: [flag, '`false`', 'The agent leaves tags alone that others change in the catalog.'],
  'weights.passing': ['integer', '`1`', 'Its weight while its checks pass.'],
  'weights.warning': ['integer', '`1`', 'Its weight while a check warns.'],
  token: ['text', 'see `acl.tokens`', 'The token that registers the service and its checks.'],
  'check checks': ['one [check](#agent-check) or a list', '', 'Its health checks.'],
};

const check: Descriptions = {
  'id check_id': ['text', '`name`; in a service, `service:ID`', 'The id of the check, unique on the node.'],
  name: ['text', '', 'A name for people. A check outside a service needs `name` or `id`.'],
  notes: ['text', '', 'A description for people.'],
  service_id: ['text', '', 'The service that it checks. Without one, it applies to all services of the node.'],
  token: ['text', 'see `acl.tokens`', 'The token that registers a check outside a service.'],
  status: ['`passing`, `warning` or `critical`', '`critical`', 'The status before the first result.'],
  interval: ['duration, up to 596h', '', 'The pause between two probes. Less than 1s counts as 1s.'],
  timeout: ['duration, up to 596h', '`10s`; for a script, `30s`', 'The timeout of one probe.'],
  success_before_passing: ['integer', '`0`', 'Successes in a row that make it pass. 0 counts as 1.'],
  failures_before_critical: ['integer', '`0`', 'Failures in a row that make it critical. 0 counts as 1.'],
  failures_before_warning: ['integer', '`failures_before_critical`', 'Failures in a row that make it warn.'],
  deregister_critical_service_after: ['duration', 'never', 'Removes a service that is critical so long, at least 1m.'],
  http: ['URL', '', 'Sends a request. A 2xx status passes, 429 warns, and any other fails.'],
  method: ['text', '`GET`', 'The method of the HTTP request.'],
  header: ['map of lists of text', '', 'The headers of the HTTP request.'],
  body: ['text', '', 'The body of the HTTP request.'],
  disable_redirects: [flag, '`false`', 'Do not follow HTTP redirects.'],
  tcp: ['host:port', '', 'Passes if the port accepts a connection.'],
  udp: ['host:port', '', 'Sends a datagram. Passes unless that causes an error, as a closed port does.'],
  grpc: ['host:port, or host:port/service', '', "Calls gRPC's standard health service."],
  h2ping: ['host:port', '', 'Sends an HTTP/2 ping.'],
  'tcp_use_tls grpc_use_tls': [flag, '`false`', 'Use TLS for `tcp` or `grpc`.'],
  h2ping_use_tls: [flag, '`true`', 'Use TLS for `h2ping`.'],
  tls_server_name: ['text', 'the host', "The name that the server's certificate must have."],
  tls_skip_verify: [flag, '`false`', 'Accept any certificate.'],
  'args script_args': ['list of text', '', 'Runs a program. Exit code 0 passes, 1 warns, and any other fails.'],
  ttl: ['duration', '', 'The service reports its own status, and is critical after this time without a report.'],
  alias_service: ['text', '', 'Copies the health of the service with this id.'],
  alias_node: ['text', 'this node', 'The node of `alias_service`. Alone, it copies the health of that node.'],
  'docker_container_id os_service script': ['', '', 'Rejected: use `args`.'],
};

export const agentDescriptions = { root, service, check };

/** Throws unless the descriptions cover exactly the known keys. */
export function agentRows(keys: Keys, descriptions: Descriptions): readonly (readonly string[])[] {
  const known = pathsOf(keys);
  const described = Object.keys(descriptions).flatMap((paths) => paths.split(' '));
  const problems = [
    ...known.filter((path) => !described.includes(path)).map((path) => `${path} has no description`),
    ...described.filter((path) => !known.includes(path)).map((path) => `${path} is not a key of the agent`),
  ];
  if (problems.length > 0) throw new Error(`agent-keys.ts: ${problems.join('; ')}`);
  return Object.entries(descriptions).map(([paths, cells]) => [paths.split(' ').map(code).join(', '), ...cells]);
}

function pathsOf(keys: Keys): readonly string[] {
  return Object.entries(keys).flatMap(([name, shape]) =>
    typeof shape === 'string' || isList(shape) ? name : pathsOf(shape).map((path) => `${name}.${path}`),
  );
}
