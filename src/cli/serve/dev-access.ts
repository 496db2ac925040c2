// `rollcall dev --listen`: other machines need the administrator's token. Clients send a token only over TLS, so the
// member also gets a certificate.
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { SystemClock } from '../../base/system-clock.ts';
import { RollcallClient } from '../../client/client.ts';
import { channelWith } from '../../client/connection/grpc-channel.ts';
import { memberUri } from '../../domain/security/certificate-names.ts';
import { hashOfToken } from '../../domain/security/token-text.ts';
import type { MemberConfig } from '../../server/config/config.ts';
import { keyMode, randomTag, replaceFile, writePair } from './pem-files.ts';

const tokenName = 'admin';

/** The files below `access` in the data directory. */
export function accessFilesIn(dataDirectory: string): Readonly<Record<'ca' | 'certificate' | 'key' | 'token', string>> {
  const at = (name: string): string => join(dataDirectory, 'access', name);
  return { ca: at('ca.crt'), certificate: at('member.crt'), key: at('member.key'), token: at('token') };
}

/** With TLS, only callers on loopback are anonymous. */
export function accessSettings(dataDirectory: string): object {
  const { ca, certificate, key } = accessFilesIn(dataDirectory);
  return { tls: { certificate, key, memberCa: ca }, auth: { administrators: ['anonymous', `token:${tokenName}`] } };
}

/** The CA stays, so that clients keep trusting the member. Its certificate is new, since its hosts may change. */
export async function writeCertificates(
  { dataDirectory, memberId }: MemberConfig,
  hosts: readonly string[],
): Promise<void> {
  const { createCa, issue } = await import('../../server/tls/certificate-authority.ts');
  const [folder, nowMs] = [join(dataDirectory, 'access'), new SystemClock().wallMs()];
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const { ca } = accessFilesIn(dataDirectory);
  if (!existsSync(ca)) writePair(folder, 'ca', await createCa(`Rollcall dev ${randomTag()}`, nowMs));
  const authority = { certificate: readFileSync(ca, 'utf8'), key: readFileSync(join(folder, 'ca.key'), 'utf8') };
  writePair(folder, 'member', await issue(authority, { name: memberId, uri: memberUri(memberId), hosts, nowMs }));
}

/** Writes a new token unless the file has a valid one, so a revoked token is replaced at the next start. */
export async function ensureToken(dataDirectory: string, member: string): Promise<void> {
  const { token: file, ...tls } = accessFilesIn(dataDirectory);
  // The credentials in the environment are those of another cluster, or do not exist yet.
  const connect = (): ReturnType<typeof channelWith> => channelWith(member, tls, undefined);
  const client = new RollcallClient({ servers: [member], namespace: 'default', connect });
  try {
    const { access } = client;
    const tokens = (await access.tokens()).filter(({ name }) => name === tokenName);
    const hash = existsSync(file) ? hashOfToken(readFileSync(file, 'utf8').trim()) : undefined;
    if (tokens.some(({ id }) => hash?.startsWith(id))) return;
    if (hash === undefined) {
      // Further tokens then get only what their roles allow. DNS has no credentials.
      await access.putRole({ name: 'dns', rules: [{ verbs: ['read'], service: '*' }], identities: ['dns'] });
      await access.enforce('on');
    }
    const { token } = await access.createToken({ name: tokenName, renew: tokens.length > 0 });
    replaceFile(file, `${token}\n`, keyMode);
  } finally {
    client.close();
  }
}
