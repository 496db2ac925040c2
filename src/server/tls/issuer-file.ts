import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Clock } from '../../base/clock.ts';
import { pemParts } from '../../base/text/pem.ts';
import { chainToRoot, rootIdOf } from '../../domain/security/chains.ts';
import type { Issuer, IssuerOf } from '../../registry/api/issuer/identity-types.ts';
import type { TlsPaths } from './tls-files.ts';

/** It lies beside the member's certificate, so that a running member needs neither a new key nor a restart. */
export const issuerFileName = 'issuer.pem';

const lookEveryMs = 2_000;

interface Content {
  readonly certificates: readonly X509Certificate[];
  readonly keys: readonly KeyObject[];
}

/** Reads the member's intermediate CAs, now and whenever their file changes. Removing the file stops the issuing. */
export async function followIssuers(paths: TlsPaths, clock: Clock): Promise<IssuerOf> {
  const path = join(dirname(paths.certificate), issuerFileName);
  const byRoot = new Map<string, Issuer | string>();
  let text: string | undefined;
  let content: Content | string = '';
  const look = async (): Promise<void> => {
    const next = await readFile(path, 'utf8').catch(({ code }: NodeJS.ErrnoException) => `${code}`);
    if (next !== text) {
      [text, content] = [next, contentOf(next)];
      byRoot.clear();
    }
    clock.setTimer(lookEveryMs, () => void look(), { unref: true });
  };
  await look();
  return (root) => {
    if (typeof content === 'string') return content;
    const issuer = byRoot.get(root) ?? issuerIn(content, new X509Certificate(root), clock);
    byRoot.set(root, issuer);
    return issuer;
  };
}

/** @param text Or the code of the error that reading has caused. */
function contentOf(text: string): Content | string {
  if (text === 'ENOENT') return `it has no ${issuerFileName} beside its certificate`;
  if (/^E[A-Z]+$/.test(text)) return `its ${issuerFileName} cannot be read (${text})`;
  try {
    const parts = pemParts(text);
    const isKey = (part: string): boolean => part.includes('PRIVATE KEY-----');
    const certificates = parts.filter((part) => !isKey(part)).map((part) => new X509Certificate(part));
    return { certificates, keys: parts.filter(isKey).map((part) => createPrivateKey(part)) };
  } catch {
    return `its ${issuerFileName} has a part that is neither a certificate nor a key without a password`;
  }
}

function issuerIn({ certificates, keys }: Content, root: X509Certificate, clock: Clock): Issuer | string {
  const found = keys.flatMap((key) => {
    const own = certificates.filter((each) => each.ca && each.checkPrivateKey(key));
    const chains = own.flatMap((each) => chainToRoot(each, certificates, [root]) ?? []);
    return chains.map(({ chain }) => ({
      key,
      chain,
      expiresMs: Math.min(...[...chain, root].map(({ validTo }) => Date.parse(validTo))),
    }));
  });
  const [latest] = found.sort((a, b) => b.expiresMs - a.expiresMs);
  if (latest === undefined) return `its ${issuerFileName} has no CA of the root ${rootIdOf(root)} with its key`;
  const { chain, expiresMs, key } = latest;
  if (key.asymmetricKeyDetails?.namedCurve !== 'prime256v1')
    return `the key in its ${issuerFileName} is not on the curve P-256`;
  const authority = { certificate: chain.join(''), key: key.export({ format: 'pem', type: 'pkcs8' }).toString() };
  return {
    expiresMs,
    sign: async ({ lifetimeMs, ...names }) => {
      // Loaded lazily: the X.509 library is large.
      const { issueForService } = await import('./certificate-authority.ts');
      const nowMs = clock.wallMs();
      const certificate = await issueForService(authority, {
        ...names,
        nowMs,
        endMs: Math.min(nowMs + lifetimeMs, expiresMs),
      });
      return certificate + authority.certificate;
    },
  };
}
