import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { dirname, join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { evaluatedAddress, type Machine } from '../../../src/agent/config/address-templates.ts';
import type { Tokens } from '../../../src/agent/config/consul-config.ts';
import { readConsulData } from '../../../src/agent/config/consul-data.ts';
import { checkPlaintext, readSettings, type Settings, startupOf } from '../../../src/agent/config/settings.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';

let directory: string;
let warnings: string[];
const warn = (message: unknown): void => void warnings.push(String(message).replace(`${directory}/`, ''));
const log = { info: () => undefined, warn, error: warn };

beforeEach(() => {
  directory = new Scratch().path;
  warnings = [];
});

function write(files: Readonly<Record<string, string | object>>): void {
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), typeof content === 'string' ? content : JSON.stringify(content));
  }
}

async function load(files: Parameters<typeof write>[0], imported?: Tokens): Promise<Settings> {
  write(files);
  const flags = { members: [new URL('http://127.0.0.1:7403')], dataDir: directory, configDir: [directory] };
  const settings = await readSettings(flags, log, imported);
  return { ...settings, startup: await startupOf(flags, settings) };
}

it('merges HCL and JSON, with BOM and CRLF, and names each ignored key', async () => {
  const hcl = `\uFEFFnode_name = "one"
retry_join = ["10.0.0.1"] # a comment
bind_addr = "0.0.0.0"
ports { dns = -1, grpc = 8502 }
acl { tokens { default = "anybody", agent = "own" } }
service {
  name = "web", port = 80
  meta { "café" = "x", version = 2 }
  tagged_addresses { wan { address = "10.0.0.9", port = 1 } }
  connect { sidecar_service {} }
  check { args = ["sh", "-c", "echo \${HOME} %{x}"], interval = "1s" }
  checks = [{ http = "http://127.0.0.1/", interval = "1s", header { X-A = ["b"] }, timeuot = "1s" }]
}`;
  const json = { node_name: 'two', enable_local_script_checks: true, check: { id: 'disk', ttl: '1m', token: 'ops' } };
  const files = {
    'a.hcl': hcl.replaceAll('\n', '\r\n'),
    'b.json': `\uFEFF${JSON.stringify(json)}`,
    'consul.env': 'A=1',
  };
  const body = { port: 80, meta: { café: 'x', version: '2' }, taggedaddresses: { wan: { port: 1 } } };
  expect(await load(files)).toMatchObject({
    startup: { name: 'two', address: '127.0.0.1', http: { hosts: ['127.0.0.1'], port: 8500 }, dns: { port: -1 } },
    credentials: { token: 'own' },
    services: [{ id: 'web', token: 'anybody', body }],
    checks: [
      { id: 'service:web:1', body: { header: { 'X-A': ['b'] } } },
      { id: 'service:web:2', body: { args: ['sh', '-c', `echo \${HOME} %{x}`] } },
      { id: 'disk', serviceId: '', token: 'ops' },
    ],
  });
  expect(warnings).toEqual(['a.hcl: ignored keys: ports.grpc, retry_join, service.checks.timeuot, service.connect']);
});

it.each([
  ['a.hcl', 'service {\n name = "web\n}', 'a.hcl:2: invalid HCL'],
  ['a.json', '{\n"a": 1,\n}', 'a.json:3: invalid JSON'],
  ['a.hcl', 'token = Hunter2', 'a.hcl:1: invalid HCL: it has unexpected text; check its quotes, commas and brackets'],
  ['a.json', { service: 'web' }, 'a.json: service must be an object'],
  ['a.json', { ports: { http: 'x' } }, 'a.json: ports.http must be a number'],
  ['a.json', { check: { id: 'c', args: ['true'], interval: '1s' } }, 'set enable_local_script_checks'],
  [
    'a.json',
    { http_config: { allow_write_http_from: ['10.0.0.1'] } },
    'a.json: http_config.allow_write_http_from: "10.0.0.1" is invalid',
  ],
  ['a.json', { http_config: { block_endpoints: '/v1/kv' } }, 'http_config.block_endpoints must be a list'],
  ['a.json', { check: { id: 'c', docker_container_id: 'x' } }, 'DockerContainerID is not supported'],
  ['a.json', { bind_addr: '{{ GetPublicIP }}' }, 'or give --advertise'],
  ['a.json', { client_addr: '{{ GetInterfaceIP "none0" }}' }, 'no address on an interface named "none0"'],
  ['a.json', { addresses: { http: 'unix:///a' } }, 'give --http'],
  ['a.json', { node_name: 'a b' }, 'give --node'],
])('rejects %s with %j', async (name, content, message) => {
  await expect(load({ [name]: content })).rejects.toThrow(message);
});

it("imports the registrations of Consul's agent, but no script", async () => {
  const Check = { Name: 'c', ServiceID: 'web-1' };
  write({
    'services/0a': { Token: 'web', Service: { ID: 'web-1', Service: 'web', Port: 80, Proxy: {} } },
    'services/0b': '{',
    'checks/0a': { Check: { ...Check, CheckID: 'ttl' }, ChkType: { TTL: 5e9, Interval: 0 } },
    'checks/0b': { Check: { ...Check, CheckID: 'script' }, ChkType: { ScriptArgs: ['true'], Interval: 1e9 } },
    'checks/0c': { Check: { CheckID: '_node_maintenance', Notes: 'disk' }, ChkType: null },
    'checks/state/0a': { CheckID: 'ttl', Status: 'passing', Expires: 7 },
  });
  const state = await readConsulData(directory, { defaultToken: '', services: [] }, log);
  expect(state).toMatchObject({
    services: [{ id: 'web-1', token: 'web', body: { name: 'web', port: 80 } }],
    checks: [{ id: 'ttl', serviceId: 'web-1', update: { status: 'passing', expiresMs: 7_000 } }, { id: 'script' }],
    maintenance: [{ id: '', isEnabled: true, reason: 'disk' }],
  });
  expect(state.checks[1]?.body).not.toHaveProperty('scriptargs');
  expect(warnings).toEqual(['services/0b is not imported: invalid JSON', expect.stringContaining('stays critical')]);
});

it('evaluates address templates', async () => {
  const at = (cidr: string): NonNullable<Machine['interfaces'][string]>[number] => ({
    cidr,
    address: cidr.replace(/\/.*/, ''),
    family: cidr.includes(':') ? 'IPv6' : 'IPv4',
  });
  const interfaces = {
    lo: [at('127.0.0.1/8')],
    docker0: [at('172.17.0.1/16')],
    veth1: [at('192.168.0.1/24')],
    eth0: [at('fe80::1/64'), at('fd00::1/8'), at('10.0.0.7/24')],
    ens5: [at('203.0.113.9/24')],
  };
  const listAddresses = () => '2: idle0    inet 172.18.0.1/16 scope global idle0\\       valid_lft forever\n';
  const evaluate = (call: string, defaultInterface = 'eth0'): string =>
    evaluatedAddress(`{{${call}}}`, '--advertise', () => ({ interfaces, defaultInterface, listAddresses }));
  expect(evaluate('GetInterfaceIP "idle0"')).toBe('172.18.0.1');
  expect([evaluate(' GetPrivateIP '), evaluate('GetPrivateIP', 'ens5')]).toEqual(['10.0.0.7', '172.17.0.1']);
  expect(['"eth0"', '`docker0`', '"^ens"'].map((name) => evaluate(`GetInterfaceIP ${name}`))).toEqual([
    '10.0.0.7',
    '172.17.0.1',
    '203.0.113.9',
  ]);
  expect(() => evaluate('GetInterfaceIP "eth1"')).toThrow('no address on an interface named "eth1"');

  const [name] = Object.entries(networkInterfaces()).find(([, all]) => all?.some(({ internal }) => internal)) ?? [];
  const template = `{{ GetInterfaceIP "${name}" }}`;
  const { startup } = await load({ 'a.json': { bind_addr: template, client_addr: `::1 ${template}` } });
  expect(startup).toMatchObject({ address: '127.0.0.1', http: { hosts: ['::1', '127.0.0.1'] } });
});

it("imports Consul's persisted tokens at the first start, unless the files set them", async () => {
  const config = (tokens: Tokens): object => ({
    data_dir: join(directory, 'consul'),
    acl: { enable_token_persistence: true, tokens },
  });
  const files = {
    'consul/acl-tokens.json': { default: 'anybody', agent: 'own', replication: 'r' },
    'a.json': config({}),
    'b.json': { service: { name: 'web' } },
  };
  const first = await load(files);
  expect(first).toMatchObject({
    defaultToken: 'anybody',
    credentials: { token: 'own' },
    services: [{ token: 'anybody' }],
  });
  expect(warnings.splice(0)).toEqual(
    ['default', 'agent'].map((name): unknown => expect.stringContaining(`to replace it, set acl.tokens.${name}`)),
  );

  expect(await load({}, {})).toMatchObject({ defaultToken: '', credentials: { token: '' } });
  expect(warnings.splice(0)).toEqual(
    ['default', 'agent'].map((name): unknown => expect.stringContaining(`copy it to acl.tokens.${name}`)),
  );

  const mixed = await load({ 'a.json': config({ default: '', agent: 'new' }) }, first.importedTokens);
  expect([mixed.defaultToken, mixed.credentials.token]).toEqual(['anybody', 'new']);
  expect(warnings.splice(0).at(-1)).toContain('copy it to acl.tokens.agent');

  rmSync(join(directory, 'consul'), { recursive: true });
  const later = await load({ 'a.json': config({ agent: 'new' }) }, first.importedTokens);
  expect([later.defaultToken, later.credentials.token, later.importedTokens]).toEqual([
    'anybody',
    'new',
    { default: 'anybody' },
  ]);
});

it('rejects plaintext to another machine', () => {
  const check = (member: string): void =>
    checkPlaintext({
      members: [new URL('http://[::1]:1')],
      preferredMembers: [new URL(member)],
      dataDir: '',
      configDir: [],
    });
  for (const safe of ['http://127.0.0.1:1', 'http://localhost:1', 'https://10.0.0.1:1']) check(safe);
  expect(() => check('http://10.0.0.1:1')).toThrow(
    'to 10.0.0.1:1 in plaintext; give the members TLS, and the agent --ca',
  );
});
