import { mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { readConsulData } from '../../../src/agent/config/consul-data.ts';
import { readSettings, type Settings, startupOf } from '../../../src/agent/config/settings.ts';
import { StateFile } from '../../../src/agent/node/state-file.ts';

let directory: string;
let warnings: string[];
const warn = (message: unknown): void => void warnings.push(String(message).replace(`${directory}/`, ''));
const log = { info: () => undefined, warn, error: warn };

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'rollcall-agent-config-'));
  warnings = [];
});
afterEach(() => rmSync(directory, { recursive: true }));

function write(files: Readonly<Record<string, string | object>>): void {
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), typeof content === 'string' ? content : JSON.stringify(content));
  }
}

async function load(files: Parameters<typeof write>[0]): Promise<Settings> {
  write(files);
  const flags = { members: [new URL('http://127.0.0.1:7403')], dataDir: directory, configDir: [directory] };
  const settings = await readSettings(flags, log);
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
      { id: 'service:web:1', body: { args: ['sh', '-c', `echo \${HOME} %{x}`] } },
      { id: 'service:web:2', body: { header: { 'X-A': ['b'] } } },
      { id: 'disk', serviceId: '', token: 'ops' },
    ],
  });
  expect(warnings).toEqual(['a.hcl: ignored keys: ports.grpc, retry_join, service.checks.timeuot, service.connect']);
});

it.each([
  ['a.hcl', 'service {\n name = "web\n}', 'a.hcl:2: invalid HCL'],
  ['a.json', '{\n"a": 1,\n}', 'a.json:3: invalid JSON'],
  ['a.json', { service: 'web' }, 'a.json: service must be an object'],
  ['a.json', { ports: { http: 'x' } }, 'a.json: ports.http must be a number'],
  ['a.json', { check: { id: 'c', args: ['true'], interval: '1s' } }, 'set enable_local_script_checks'],
  ['a.json', { check: { id: 'c', tcp: 'host', interval: '1s' } }, 'check "c": Invalid check: TCP is "host"'],
  ['a.json', { check: { id: 'c', docker_container_id: 'x' } }, 'DockerContainerID is not supported'],
  ['a.json', { bind_addr: '{{ GetPrivateIP }}' }, 'give --advertise'],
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
  const state = await readConsulData(directory, '', log);
  expect(state).toMatchObject({
    services: [{ id: 'web-1', token: 'web', body: { name: 'web', port: 80 } }],
    checks: [{ id: 'ttl', serviceId: 'web-1', update: { status: 'passing', expiresMs: 7_000 } }, { id: 'script' }],
    maintenance: [{ id: '', isEnabled: true, reason: 'disk' }],
  });
  expect(state.checks[1]?.body).not.toHaveProperty('scriptargs');
  expect(warnings).toEqual(['services/0b is not imported: invalid JSON', expect.stringContaining('stays critical')]);
});

it('keeps its state in a private file, and rejects a corrupt one', async () => {
  write({ 'agent.json.new': 'left by a crash' });
  const file = await StateFile.open(directory);
  await file.save({ services: [], checks: [], maintenance: [] });
  expect(statSync(join(directory, 'agent.json')).mode & 0o777).toBe(0o600);
  expect((await StateFile.open(directory)).key).toBe(file.key);
  write({ 'agent.json': '{"format":1,' });
  await expect(StateFile.open(directory)).rejects.toThrow('is corrupt');
});
