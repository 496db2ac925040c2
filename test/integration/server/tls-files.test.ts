import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { memberUri } from '../../../src/domain/security/certificate-names.ts';
import { issue, createCa } from '../../../src/server/tls/certificate-authority.ts';
import { TlsFiles, validityOf } from '../../../src/server/tls/tls-files.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';

const nowMs = Date.now();
const directory = new Scratch().path;
const fileOf = (name: string): string => join(directory, name);
const paths = { certificate: fileOf('member.crt'), key: fileOf('member.key'), memberCa: fileOf('ca.crt') };
const authority = await createCa('members', nowMs);
const issueTo = (id: string): ReturnType<typeof issue> =>
  issue(authority, { name: id, uri: memberUri(id), hosts: [], nowMs });
const own = await issueTo('a');
writeFileSync(paths.certificate, own.certificate);
writeFileSync(paths.key, own.key);
writeFileSync(paths.memberCa, authority.certificate);

it('a missing certificate is reported once each time it disappears', async () => {
  const clock = new ManualClock();
  const rejections: string[] = [];
  const onRejected = ({ message }: Error): void => void rejections.push(message);
  await TlsFiles.open({ paths, memberId: 'a', clock, onRejected, onRenewed: () => undefined });
  const look = async (): Promise<void> => {
    clock.advance(5_000);
    await until(() => clock.pendingCount > 0, 'the files were read');
  };
  for (const times of [1, 2]) {
    renameSync(paths.certificate, fileOf('away'));
    for (let i = 0; i < 3; i++) await look();
    expect(rejections).toHaveLength(times);
    renameSync(fileOf('away'), paths.certificate);
    await look();
  }
});

it('`rollcall check` rejects a CA without its issuer', async () => {
  const clientCa = fileOf('clients.crt');
  writeFileSync(clientCa, own.certificate);
  const expiry = async (): Promise<number> => (await validityOf({ ...paths, clientCa }, 'a')).expiresMs;
  await expect(expiry()).rejects.toThrow('has the CA CN=a without its issuer; add CN=members');
  writeFileSync(clientCa, own.certificate + authority.certificate);
  expect(await expiry()).toBeGreaterThan(nowMs);
});
