import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createCa, issue, type Issued } from '../../../../src/server/tls/certificate-authority.ts';
import type { IdentityPaths } from '../../../../src/client/mutual-tls/identity-files.ts';
import { serverNameOf, spiffeIdOf } from '../../../../src/domain/security/spiffe-id.ts';
import { Scratch } from '../../fixtures/scratch.ts';

const yearMs = 366 * 86_400_000;

export const idOf = (service: string): string => spiffeIdOf('rollcall', { namespace: 'default', service });
export const nameOf = (service: string): string => serverNameOf('rollcall', { namespace: 'default', service });

export function newRoot(name: string): Promise<Issued> {
  return createCa(name, Date.now() - 2 * yearMs);
}

/** A root that names its trust domain, like those of SPIRE. */
export async function rootOfDomain(domain: string): Promise<Issued> {
  // It needs the polyfill that the certificate authority has loaded.
  const x509 = await import('@peculiar/x509');
  const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
  const keys = await crypto.subtle.generateKey(algorithm, true, ['sign', 'verify']);
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    name: `CN=${domain}`,
    keys,
    signingAlgorithm: algorithm,
    notBefore: new Date(Date.now() - yearMs),
    notAfter: new Date(Date.now() + yearMs),
    extensions: [
      new x509.BasicConstraintsExtension(true, undefined, true),
      new x509.SubjectAlternativeNameExtension([{ type: 'url', value: `spiffe://${domain}` }]),
    ],
  });
  const key = x509.PemConverter.encode(await crypto.subtle.exportKey('pkcs8', keys.privateKey), 'PRIVATE KEY');
  return { certificate: `${certificate.toString('pem')}\n`, key };
}

/** Has no DNS name, like a certificate of SPIRE. */
export function certificateOf(root: Issued, service: string, state: 'valid' | 'expired' = 'valid'): Promise<Issued> {
  const nowMs = Date.now() - (state === 'expired' ? yearMs : 0);
  return issue(root, { name: service, uri: idOf(service), hosts: [], nowMs });
}

/** The identity files of one program, which last as long as the test. */
export class IdentityDirectory {
  readonly directory: string = new Scratch().path;
  readonly paths: IdentityPaths;

  constructor() {
    const certificate = join(this.directory, 'identity.pem');
    this.paths = { certificate, key: certificate, roots: join(this.directory, 'roots.pem') };
  }

  write({ certificate, key }: Issued, ...roots: readonly Issued[]): this {
    this.replace(this.paths.roots, roots.map((root) => root.certificate).join(''));
    this.replace(this.paths.certificate, certificate + key);
    return this;
  }

  replace(path: string, text: string): void {
    writeFileSync(`${path}.new`, text);
    renameSync(`${path}.new`, path);
  }
}
