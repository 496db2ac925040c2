// Requests at and beyond the limits, and invalid ones. They run in order, through one agent.

export interface EdgeCase {
  readonly line: string;
  readonly body?: unknown;
  /** Text that both rejections contain. */
  readonly words?: string;
  /** The entry of docs/guides/consul.md that describes how the responses differ. */
  readonly difference?: string;
  /** The status of Consul 1.14 in test/integration/consul/recorded, where the version that runs here has another. */
  readonly newerStatus?: number;
}

type Expected = Omit<EdgeCase, 'line' | 'body'>;

const call = (line: string, body?: unknown, expected: Expected = {}): EdgeCase => ({ line, body, ...expected });
const get = (path: string, expected?: Expected): EdgeCase => call(`GET ${path}`, undefined, expected);
const service = (fields: object, expected?: Expected): EdgeCase =>
  call('PUT agent/service/register', { Name: 'edge', Port: 80, ...fields }, expected);
const check = (Check: object, expected?: Expected): EdgeCase => service({ Check }, expected);
const catalog = (fields: object, expected?: Expected): EdgeCase =>
  call('PUT catalog/register', { Node: 'edge', Address: '10.0.0.99', ...fields }, expected);
const session = (fields: object, expected?: Expected): EdgeCase => call('PUT session/create', fields, expected);
const key = (name: string, expected?: Expected): EdgeCase => call(`PUT kv/${encodeURI(name)}`, 'v', expected);
const filter = (text: string, expected?: Expected): EdgeCase =>
  get(`health/service/rds?filter=${encodeURIComponent(text)}`, expected);
const txn = (Verb: string, Key: string, fields: object = {}, expected?: Expected): EdgeCase =>
  call('PUT txn', [{ KV: { Verb, Key, ...fields } }], expected);
const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));
const meta = (pairs: number, keyBytes: number, valueBytes: number): object =>
  Object.fromEntries(times(pairs, (i) => [`${i}`.padEnd(keyBytes, 'k'), 'v'.repeat(valueBytes)]));

const lenient = { difference: 'Lenient validation' };
const sizes = { difference: 'Sizes' };
const names = { difference: 'Names' };
const missing = { difference: 'Missing features' };
const unknownId = '11111111-2222-3333-4444-555555555555';
const valueBytesMax = 512 * 1024;
const http = { HTTP: 'http://127.0.0.1:9/', Interval: '1h' };

const keys = [
  ...['e/Domain Admins', 'e/café', 'e/🔑', 'e/a\\b%"*', 'e/folder/', 'e/'.padEnd(2_048, 'k')].map((name) => key(name)),
  get('kv/e/?recurse'),
  get('kv/e/?keys&separator=%20'),
  key('k'.repeat(2_049), { difference: 'Keys' }),
  key('tab\t'),
  key('own/.next'),
  get('kv/own/?keys', { difference: 'Keys' }),
  call('PUT kv/large', 'v'.repeat(valueBytesMax)),
  call('PUT kv/large', 'v'.repeat(valueBytesMax + 1), { words: 'too large, max size: 524288 bytes' }),
  key('k?flags=18446744073709551615'),
  key('k?flags=18446744073709551616'),
  key('k?cas=18446744073709551615'),
  key('k?cas=one'),
  key('', { words: 'Missing key name' }),
  key('k?acquire=', { words: 'missing session' }),
  key(`k?acquire=${unknownId}`, { words: 'invalid session' }),
  key(`k?release=${unknownId}`),
  key(`k?cas=0&acquire=${unknownId}`, { words: 'Conflicting flags' }),
  call('POST kv/k', 'v', { words: 'method POST not allowed' }),
  txn('get', 'none', {}, { words: "doesn't exist" }),
  txn('cas', 'k', { Index: 0 }, { words: 'index is stale' }),
  txn('delete-cas', 'k', { Index: 1 }, { words: 'failed to delete key' }),
  txn('check-index', 'k', { Index: 1 }, { words: 'failed index check for key' }),
  txn('check-session', 'k', { Session: unknownId }, { words: 'failed session check for key' }),
  txn('unlock', 'k', { Session: unknownId }, { words: "lock isn't held" }),
  txn('sing', 'k', {}, { words: 'unknown KV verb' }),
  txn('set', '', {}, { words: 'Must provide key' }),
  txn('set', 'k', { Value: '?' }, { words: 'Failed to parse body' }),
  txn('set', 'k', { Value: btoa('v'.repeat(valueBytesMax + 1)) }, { words: 'too large' }),
  ...[64, 129].map((count) => {
    const operations = times(count, (i) => ({ KV: { Verb: 'set', Key: `t/${i}` } }));
    return call('PUT txn', operations, count > 64 ? { words: 'too many operations' } : {});
  }),
  call('PUT txn', [{ Node: { Verb: 'get', Node: { Node: 'alpha' } } }], missing),
];

const services = [
  service({ Name: '' }, { words: 'Missing service name' }),
  service({ Name: 'Edge_1.x', ID: 'edge' }),
  service({ Name: 'two words', ID: 'edge' }, names),
  service({ Name: 'n'.repeat(129), ID: 'edge' }, names),
  service({ ID: 'an id/with:é' }),
  service({ ID: 'i'.repeat(300) }, names),
  service({ Port: 0 }),
  service({ Port: 65_535 }),
  service({ Port: 65_536 }, sizes),
  service({ Port: 'http' }, { words: 'Request decode failed' }),
  service({ Address: 'http://10.0.0.11' }),
  service({ Address: '10.0.0.11:80' }),
  service({ Address: '0.0.0.0' }, { words: 'Invalid service address' }),
  service({ Tags: times(70, (i) => `tag-${i}`) }),
  service({ Tags: ['', 'twice', 'twice', 't'.repeat(1_000)] }),
  service({ Tags: times(100, (i) => `${i}`.padEnd(1_000, 't')) }, sizes),
  service({ Meta: { empty: null } }),
  service({ Meta: { version: 'latest and greatest', zone: 'z'.repeat(100) } }),
  service({ Meta: meta(24, 8, 512) }),
  service({ Meta: meta(64, 128, 512) }),
  service({ Meta: meta(65, 8, 1) }, { words: 'Invalid Service Meta' }),
  service({ Meta: meta(1, 129, 1) }, { words: 'Key is too long' }),
  service({ Meta: meta(1, 8, 513) }, lenient),
  service({ Meta: { 'a.b': 'c' } }, lenient),
  service({ Weights: { Passing: 10_000, Warning: 0 } }),
  service({ Weights: { Passing: 10_001, Warning: 0 } }, sizes),
  service({ Weights: { Passing: -1, Warning: 1 } }, { words: 'Invalid Weights' }),
  service({ Weights: { Passing: 0, Warning: 1 } }, lenient),
  service({ Checks: times(17, () => ({ TTL: '1h' })) }),
  check({}),
  check({ TTL: '25h' }),
  check({ TTL: 'soon' }, { words: 'invalid duration' }),
  check({ TTL: '1h', Status: 'fine' }, { words: 'Status for checks must' }),
  check({ Interval: '10s' }, { words: 'TTL must be > 0' }),
  check({ HTTP: http.HTTP }, { words: 'Interval must be > 0' }),
  check({ ...http, HTTP: 'http://0.0.0.0:9/' }),
  check({ ...http, Header: { Connection: ['close'] } }),
  check({ Args: ['true'], Interval: '1h' }, { words: 'Scripts are disabled' }),
  call('PUT agent/check/register', { TTL: '1h' }, { words: 'Missing check name' }),
  call('PUT agent/check/register', { Name: 'c', TTL: '1h', ServiceID: 'x' }, { newerStatus: 404, words: 'not exist' }),
  call('PUT agent/check/pass/none', undefined, { newerStatus: 404 }),
  call('PUT agent/check/update/none', { Status: 'fine' }, { words: 'Invalid check status' }),
  call('PUT agent/service/deregister/none', undefined, { newerStatus: 404 }),
  call('PUT agent/service/maintenance/none?enable=true'),
  call('PUT agent/maintenance', undefined, { words: 'Missing value for enable' }),
  call('PUT agent/maintenance?enable=maybe', undefined, { words: 'Invalid value for enable' }),
  call('PUT agent/service/register?replace-existing-checks=true', { Name: 'drained' }),
  call('PUT agent/service/maintenance/drained?enable=true'),
  call('PUT agent/service/register?replace-existing-checks=true', { Name: 'drained' }),
  get('agent/checks?filter=ServiceID==drained', { difference: 'Maintenance' }),
  get('agent/service/none', { words: 'unknown service ID' }),
];

const catalogs = [
  catalog({ Node: '' }, { words: 'Must provide node' }),
  catalog({ Address: '' }, { words: 'Must provide address' }),
  catalog({ Service: { ID: 'nameless' } }, { words: 'Must provide service name' }),
  catalog({ Check: { Name: 'c', ServiceID: 'none' } }, { words: 'Missing service registration' }),
  catalog({ Datacenter: 'elsewhere' }, { words: 'No path to datacenter' }),
  call('PUT catalog/deregister', {}, { words: 'Must provide node' }),
  call('PUT catalog/deregister', { Node: 'none' }),
  catalog({
    Node: 'rds',
    Service: { Service: 'rds', Port: 80, Tags: ['v1'], Meta: { env: 'prod' } },
    Checks: [
      { Name: 'ping', Status: 'passing', Definition: { TCP: '10.0.0.99:80', Interval: '10s', Timeout: '1s' } },
      { Name: 'lag', Status: 'warning', ServiceID: 'rds' },
    ],
  }),
  ...['health/service/rds', 'health/service/RDS?tag=V1', 'catalog/node/rds', 'catalog/node/RDS'].map((path) =>
    get(path),
  ),
  ...[
    'Checks.Status != passing',
    'not Checks.Status == passing',
    'Checks.ServiceTags is empty and v1 not in Checks.ServiceTags',
    'Service.Kind == "" and Service.Connect.Native == false',
    'Service.Proxy.DestinationServiceName != web',
    'Service.Meta.env matches "(?i)^PR[[:alpha:]]+$"',
    'Service.Meta.env not matches `^p\\w`',
    'Service.Meta.none == ""',
    'Service.Meta.none != x',
    'Service.Meta.none matches x',
    'Service.Meta.none not matches x',
    'ro in Service.Meta.env and env in Service.Meta',
    'Service.ID matches "\\d"',
  ].map((text) => filter(text)),
  filter('Service.None == 1', { words: 'Selector "Service.None" is not valid' }),
  filter('Service.ID ==', { words: 'Failed to create boolean expression evaluator' }),
  filter('Service.ID matches "("', { words: 'Failed to compile regular expression' }),
  filter('Service.Tags matches v', { words: 'Invalid match operator' }),
  filter('Service.Port == http', lenient),
  filter('Service.ID matches "(abc){1000}"', sizes),
  catalog({ Node: 'rds', Service: { ID: 'rds', Service: 'renamed', Port: 80 } }),
  get('health/service/renamed?passing'),
  call('PUT catalog/deregister', { Node: 'RDS' }),
  get('catalog/node/rds', names),
  catalog({ Check: { Name: 'monitored', Definition: { HTTP: 'http://10.0.0.99/', Header: { Token: ['secret'] } } } }),
  get('health/node/edge', { difference: 'Check definitions' }),
];

const sessions = [
  call('PUT agent/check/register', { Name: 'disk', TTL: '1h', Status: 'passing' }),
  session({ Name: 'no checks', Checks: [] }),
  session({ Name: 'default check', Checks: ['serfHealth'] }),
  session({ Name: 'older field', Checks: ['disk'] }),
  session({ Name: 'newer field', NodeChecks: ['disk'] }),
  get('session/node/alpha'),
  session({ TTL: '10s' }),
  session({ TTL: '24h', LockDelay: '61s' }),
  session({ TTL: '9s' }, { words: 'Invalid Session TTL' }),
  session({ TTL: '24h1s' }, { words: 'Invalid Session TTL' }),
  session({ TTL: 'ten' }, { words: 'invalid duration' }),
  session({ Behavior: 'keep' }, { words: 'Invalid Behavior setting' }),
  session({ Checks: ['none'] }, { words: "Missing check 'none' registration" }),
  session({ Node: 'none' }, { words: 'Missing node registration' }),
  session({ Name: 'n'.repeat(10_000) }, sizes),
  call(`PUT session/renew/${unknownId}`, undefined, { words: 'not found' }),
  call(`PUT session/destroy/${unknownId}`),
  call('PUT session/destroy/', undefined, { words: 'Missing session' }),
  get(`session/info/${unknownId}`),
];

const queries = [
  ...['health/service/', 'health/checks/', 'catalog/service/'].map((p) => get(p, { words: 'Missing service name' })),
  ...['health/node/', 'catalog/node/'].map((path) => get(path, { words: 'Missing node name' })),
  get('health/state/', { words: 'Missing check state' }),
  get('health/service/x?passing=maybe', { words: 'Invalid value for ?passing' }),
  get('health/service/x?index=-1', { words: 'Invalid index' }),
  get('health/service/x?index=18446744073709551615&wait=.01s'),
  get('health/service/x?index=1&wait=soon', { words: 'Invalid wait time' }),
  get('health/service/x?stale&consistent', { words: 'Cannot specify ?stale with ?consistent' }),
  get('kv/k?dc=elsewhere', { words: 'No path to datacenter' }),
  get('txn', { words: 'method GET not allowed' }),
  ...['health/state/unknown', 'catalog/node/none', 'catalog/datacenters', 'status/leader'].map((path) => get(path)),
  ...['none', 'agent/none', 'session/none', 'health/none', 'catalog/none'].map((path) => get(path)),
  ...['event/list', 'query', 'coordinate/nodes', 'acl/tokens', 'agent/metrics'].map((path) => get(path, missing)),
];

export const edgeCases: readonly EdgeCase[] = [...keys, ...services, ...catalogs, ...sessions, ...queries];
