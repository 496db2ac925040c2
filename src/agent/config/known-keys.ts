import { BadRequest } from '../../frontends/consul/parameters.ts';
import { type Body, foldedKey, isObject } from '../node/definitions.ts';

/** A plain value, a map with user-defined keys, an object, or a list of objects. */
type Shape = 'value' | 'map' | Keys | readonly [Keys];
export interface Keys {
  readonly [key: string]: Shape;
}

function values(keys: string): Keys {
  return Object.fromEntries(keys.split(' ').map((key) => [key, 'value']));
}

const check: Keys = {
  ...values('id check_id name notes service_id token status interval timeout ttl deregister_critical_service_after'),
  ...values('success_before_passing failures_before_warning failures_before_critical alias_node alias_service'),
  ...values('http method body disable_redirects tls_server_name tls_skip_verify args script_args'),
  ...values('tcp tcp_use_tls udp grpc grpc_use_tls h2ping h2ping_use_tls'),
  // These keys are kept, and rejected later: ignoring them would change what the check tests.
  ...values('docker_container_id os_service script'),
  header: 'map',
};

const service: Keys = {
  ...values('id name tags address port socket_path token enable_tag_override'),
  meta: 'map',
  tagged_addresses: 'map',
  weights: values('passing warning'),
  check: [check],
  checks: [check],
};

const root: Keys = {
  ...values('node_name advertise_addr bind_addr client_addr data_dir enable_local_script_checks enable_script_checks'),
  ...values('leave_on_terminate skip_leave_on_interrupt'),
  http_config: values('block_endpoints allow_write_http_from'),
  node_meta: 'map',
  ports: values('http dns'),
  addresses: values('http dns'),
  acl: { ...values('enable_token_persistence'), tokens: values('default agent config_file_service_registration') },
  service: [service],
  services: [service],
  check: [check],
  checks: [check],
};

/** For the configuration reference. */
export const agentKeys = { root, service, check };

/**
 * Returns what the agent uses of a configuration file, in the same form for JSON and HCL.
 *
 * @throws BadRequest
 */
export function knownKeysOf(content: unknown, onIgnored: (path: string) => void): Body {
  const read = (value: unknown, keys: Keys, parent: string): Body => {
    const entries = Object.entries(merged(value, parent || 'the file')).flatMap(([key, each]) => {
      const path = parent === '' ? key : `${parent}.${key}`;
      const known = Object.entries(keys).find(([name]) => foldedKey(name) === foldedKey(key));
      if (known === undefined) onIgnored(path);
      return known === undefined || each === null ? [] : [[known[0], shaped(each, known[1], path)] as const];
    });
    return Object.fromEntries(entries);
  };
  const shaped = (value: unknown, shape: Shape, path: string): unknown => {
    if (shape === 'value') return value;
    if (shape === 'map') return mapOf(value, path);
    return isList(shape) ? [value].flat().map((each) => read(each, shape[0], path)) : read(value, shape, path);
  };
  return read(content, root, '');
}

export function isList(shape: Shape): shape is readonly [Keys] {
  return Array.isArray(shape);
}

function mapOf(value: unknown, path: string): Body {
  const entries = Object.entries(merged(value, path)).map(([key, each]): readonly [string, unknown] => {
    if (typeof each === 'number' || typeof each === 'boolean') return [key, String(each)];
    return [key, Array.isArray(each) && each.some(isObject) ? merged(each, `${path}.${key}`) : each];
  });
  return Object.fromEntries(entries);
}

/** HCL turns every block into a list of objects. */
function merged(value: unknown, path: string): Body {
  const blocks = [value].flat();
  if (!blocks.every(isObject)) throw new BadRequest(`${path} must be an object`);
  return Object.fromEntries(blocks.flatMap((block) => Object.entries(block)));
}
