import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { Client, credentials, Metadata } from '@grpc/grpc-js';
import { expect } from 'vitest';
import { parse } from 'yaml';
import { caDays } from '../../../src/server/tls/certificate-authority.ts';
import { ClusterFolder } from '../../../src/cli/serve/cluster-folder.ts';
import { freePorts } from '../../kit/fixtures/free-ports.ts';
import { planMember } from '../../kit/cluster/member-plan.ts';
import { eventually, sleep } from '../../kit/fixtures/waiting.ts';
import { makeTls } from '../../kit/cluster/tls-files.ts';
import { buildFaultyMember, type Fault, type Stage, stageTimeoutMs } from './stage.ts';

const mib = 2 ** 20;
const dayMinutes = 24 * 60;

const write = (stage: Stage) => stage.run('config set written yes');
const portOf = (address: string): number => Number(address.split(':')[1]);

async function wipe(stage: Stage, ids: string): Promise<void> {
  await Promise.all(Array.from(ids, (id) => stage.cluster.kill(id, 'SIGKILL')));
  for (const id of ids) rmSync(stage.cluster.dataDirectoryOf(id), { recursive: true, force: true });
}

async function restore(stage: Stage, ids: string): Promise<void> {
  await wipe(stage, 'abc');
  for (const id of ids) {
    await stage.run(`snapshot restore ${stage.file('backup')} --config ${stage.file(`${id}.yaml`)}`);
    stage.cluster.start(id);
  }
}

async function joinRestored(stage: Stage): Promise<void> {
  await wipe(stage, 'ac');
  for (const id of 'ac') stage.cluster.start(id, ['--join', stage.address('client')]);
}

export const memberFaults: Readonly<Record<string, Fault>> = {
  'a lost majority': {
    causes: { 'no-leader': /member b has no leader/ },
    plant: async (stage) => {
      for (const id of 'ac') await stage.cluster.kill(id, 'SIGKILL');
      return () => stage.restart('ac');
    },
  },
  'two restores': {
    causes: { 'several-clusters': /second cluster runs on a/, 'not-joined': /member c has not joined/ },
    plant: async (stage) => {
      await stage.run(`snapshot save ${stage.file('backup')}`);
      await restore(stage, 'ab');
      return () => joinRestored(stage);
    },
  },
  'three different states': {
    causes: { 'states-split': /the states differ at entry \d+/ },
    plant: async (stage) => {
      await stage.run(`snapshot save ${stage.file('backup')}`);
      stage.cluster.signal('a', 'SIGSTOP');
      await Promise.all(Array.from('bc', (id) => stage.setDefects(id, { stateHash: id })));
      stage.cluster.signal('a', 'SIGCONT');
      return async () => {
        await stage.setDefects('bc');
        await restore(stage, 'b');
        await joinRestored(stage);
      };
    },
  },
  'one different state': {
    causes: { fenced: /member c is fenced/, 'disk-corrupt': /member c has found corrupt data/ },
    plant: async (stage) => {
      await stage.setDefects('c', { stateHash: 'c' });
      stage.tasks.loop(() => write(stage), 1_000);
      return async () => {
        await stage.cluster.kill('c', 'SIGKILL');
        await stage.run('cluster remove c');
      };
    },
  },
  'a lost state': {
    causes: { 'not-ready': /member c is not ready.*waits for/ },
    plant: async (stage) => {
      await stage.cluster.kill('c', 'SIGKILL');
      corruptFiles(stage.file('c/state'));
      await stage.setDefects('c', { appliesNothing: true });
      stage.cluster.start('c');
      return async () => {
        await stage.setDefects('c');
        await stage.restart('c');
      };
    },
  },
  'full disks and memory': {
    causes: {
      'limit-near': /limit of stored data/,
      'disk-nearly-full': /member [bc] has .* of free disk/,
      'writes-limited': /disks/,
      'memory-nearly-full': /member c uses .* of its memory budget/,
      'memory-limited': /lack of memory/,
    },
    plant: async (stage) => {
      await stage.restart('abc', { storage: { stateBytesMax: '1MiB' } });
      for (let i = 0; i < 8; i++) await stage.run(`config set large/${i} ${'x'.repeat(60_000)}`);
      await stage.setDefects('b', { freeBytes: 20 * mib });
      await stage.setDefects('c', { freeBytes: 20 * mib, budgetBytes: 1_024 * mib, usedBytes: 1_000 * mib });
      return async () => {
        await stage.setDefects('bc');
        await eventually(async () => expect(await stage.run('status')).not.toMatch(/memory|disk/), stageTimeoutMs);
        await stage.restart('abc');
      };
    },
  },
  'half a change of members': {
    causes: {
      'even-voters': /4 voters/,
      'membership-unfinished': /member e is still joining/,
      silent: /member e does not respond/,
      'versions-differ': /d: 9\.0\.0/,
    },
    plant: async (stage) => {
      const has = (pattern: RegExp) =>
        eventually(async () => expect(await stage.run('cluster members')).toMatch(pattern), stageTimeoutMs);
      stage.launchers.set('d', await buildFaultyMember(stage.file('newer'), '9.0.0'));
      stage.cluster.join(await planMember('d'));
      await has(/^d .*voter/m);
      await stage.setDefects('e', { writeMs: 15_000 });
      stage.cluster.join(await planMember('e'));
      await has(/^e /m);
      await stage.cluster.kill('e', 'SIGKILL');
      return () => stage.run('cluster remove e', 'cluster remove d');
    },
  },
  'restarts and elections': {
    causes: { 'leader-changes': /4 times/, 'member-restarts': /member c restarts often/ },
    plant: async (stage) => {
      await stage.run(...Array.from('baba', (id) => `cluster transfer ${id}`));
      for (let i = 0; i < 4; i++) await stage.restart('c');
      return () => stage.skipMinutes(16).then(() => stage.skipMinutes(16, 'monotonicMs'));
    },
  },
  'a bad machine': {
    causes: {
      behind: /member c is behind/,
      'member-stalls': /member c stalls/,
      'disk-slow': /one took \d+ ms; reported by .*c/,
      'clock-skew': /member c .*ahead/,
      'internal-errors': /reported by b/,
    },
    plant: async (stage) => {
      await stage.setDefects('c', { appliesNothing: true, writeMs: 300, wallMs: 120_000 });
      await stage.setDefects('b', { mapFails: true });
      stage.tasks.start(stage.post('traffic/get-map', {}));
      stage.tasks.loop(() => write(stage), 1_000);
      stage.tasks.every(1 / 40, async () => {
        stage.cluster.signal('c', 'SIGSTOP');
        await sleep(1_700);
        stage.cluster.signal('c', 'SIGCONT');
      });
      return async () => {
        await stage.setDefects('bc');
        await write(stage);
        await sleep(2_000);
        await stage.skipMinutes(16, 'monotonicMs');
      };
    },
  },
  'a bad network': {
    causes: {
      'peer-unreachable': /member c cannot reach member b/,
      'requests-slow': /read takes \d+ ms; reported by .*c/,
    },
    plant: async (stage) => {
      await stage.setDefects('c', { blockedPort: portOf(stage.address('peer')), readBarrierMs: 800 });
      await stage.restart('c');
      return () => stage.setDefects('c');
    },
  },
  'name servers that are down': {
    causes: { 'checks-stopped': /of named are not checked.*named-1/ },
    plant: async (stage) => {
      await stage.setDefects('abc', { lookupsFail: true });
      const endpoint = `main=tcp://localhost:${portOf(stage.address('web'))}`;
      await stage.run(`register named --id named-1 --persistent --endpoint ${endpoint} --health tcp`);
      return () => stage.setDefects('abc');
    },
  },
  'a wrong configuration': {
    causes: {
      'configuration-differs': /clusterName.*a, b: dc1; c: eu/,
      'plaintext-allowed': /insecure.*reported by c/,
      'backup-failed': /member c .*no-directory/,
      'backup-overdue': /member c has no recent backup/,
      'audit-fails': /member c cannot write its audit log/,
      'jwt-keys-fail': /keys\.json cannot be read/,
      'telemetry-lost': /collector/,
      overloaded: /connectionsPerAddressMax/,
    },
    plant: async (stage) => {
      const [blocker, keys] = [stage.file('no-directory'), stage.file('keys.json')];
      writeFileSync(blocker, '');
      await stage.restart('c', {
        clusterName: 'eu',
        insecure: true,
        backup: { directory: blocker },
        audit: { file: `${blocker}/audit` },
        auth: { jwt: [{ issuer: 'https://issuer.test', audience: 'rollcall', algorithms: ['ES256'], keys }] },
        tracing: { endpoint: `http://127.0.0.1:${(await freePorts(1))[0]}` },
        limits: { connectionsPerAddressMax: 10 },
      });
      // The keys stay unreadable for longer than an event counts.
      await stage.skipMinutes(16, 'monotonicMs');
      const grpc = new Client(stage.address('client', 'c'), credentials.createInsecure());
      stage.tasks.onStop(() => grpc.close());
      const traced = Metadata.fromHttp2Headers({ traceparent: `00-${'1'.repeat(32)}-${'1'.repeat(16)}-01` });
      const raw = (bytes: Buffer) => bytes;
      stage.tasks.loop(async () => {
        await stage.run(`--server ${stage.address('client', 'c')} config set audited yes`);
        await new Promise((done) =>
          grpc.makeUnaryRequest('/rollcall.v1.Registry/ListServices', raw, raw, Buffer.alloc(0), traced, done),
        );
        for (let i = 0; i < 12; i++) {
          const socket = connect(portOf(stage.address('client', 'c')), '127.0.0.1').on('error', () => undefined);
          setTimeout(() => socket.destroy(), 300);
        }
      }, 10_000);
      return () => stage.restart('c');
    },
  },
  'old certificates': {
    causes: {
      'certificate-expires': /member \w has a certificate that/,
      'ca-expires': /the CA .*expires/,
      'certificate-unusable': /member c cannot use.*member\.key/,
      'permissions-off': /not enforced/,
    },
    plant: async (stage) => {
      const useTls = async (folder: string, ageDays: number, keys: object) => {
        const issuedMs = Date.now() - ageDays * 86_400_000;
        const { configurations } = await makeTls(stage.file(folder), stage.cluster.members, issuedMs);
        if (ageDays > 0) await new ClusterFolder(stage.file(folder), Date.now() - 300 * 86_400_000).renew();
        const of = (id: string) => parse(configurations.get(id) ?? '') as { tls: { key: string } };
        await stage.restart('abc', (id) => ({ ...keys, ...of(id) }));
        return of('c').tls.key;
      };
      writeFileSync(await useTls('old', caDays - 10, {}), 'half a key');
      return async () => {
        await useTls('new', 0, { auth: { administrators: ['anonymous'] } });
        await stage.run('role enforce on');
      };
    },
  },
  'careless tokens': {
    causes: {
      'credential-expires': /the token billing expires/,
      'calls-denied': /token:billing are denied/,
      'permissions-volatile': /auth\.enforce/,
      'plaintext-tokens': /token:billing came from 192\.0\.2\.1/,
    },
    plant: async (stage) => {
      await stage.restart('abc', { auth: { administrators: ['anonymous'] } });
      const file = stage.file('billing.token');
      writeFileSync(file, await stage.run('token create billing --days 10'));
      await stage.run('role set all --allow admin=* --for anonymous', 'role enforce on');
      await stage.restart('abc', { auth: { administrators: ['token:root'] } });
      await stage.skipMinutes(9 * dayMinutes);
      await stage.setDefects('c', { remotePort: portOf(stage.address('client', 'c')) });
      stage.tasks.loop(() => stage.run(`--server ${stage.address('client', 'c')} --token-file ${file} discover web`));
      return async () => {
        await stage.run('token revoke billing');
        await stage.skipMinutes(16).then(() => stage.skipMinutes(16, 'monotonicMs'));
        const jwt = [
          { issuer: 'https://issuer.test', audience: 'rollcall', algorithms: ['ES256'], keys: stage.file('keys') },
        ];
        await stage.restart('abc', { auth: { enforce: true, jwt, administrators: ['jwt:https://issuer.test:root'] } });
      };
    },
  },
};

/** Changes one byte in every hundred, at the start of each file. */
function corruptFiles(directory: string): void {
  for (const entry of readdirSync(directory, { recursive: true, withFileTypes: true }).filter((each) =>
    each.isFile(),
  )) {
    const path = join(entry.parentPath, entry.name);
    writeFileSync(
      path,
      readFileSync(path).map((byte, at) => (at < 10_000 && at % 100 === 99 ? ~byte : byte)),
    );
  }
}
