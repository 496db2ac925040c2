import { createPrivateKey, X509Certificate } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { rootIdOf } from '../../domain/security/chains.ts';
import { createCa, createIssuer, type Issued } from '../../server/tls/certificate-authority.ts';
import { issuerFileName } from '../../server/tls/issuer-file.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { randomTag, replaceFile, writePair } from './pem-files.ts';

export interface RootFile {
  readonly id: string;
  readonly file: string;
}

/** The roots of the services' certificates in the folder of `rollcall init`: `authority/services/ID.crt` and `.key`. */
export class ServiceRoots {
  readonly #path: string;
  readonly #nowMs: number;

  constructor(clusterFolder: string, nowMs: number) {
    this.#path = join(clusterFolder, 'authority', 'services');
    this.#nowMs = nowMs;
  }

  /** The newest last. */
  list(): RootFile[] {
    return this.#read().map(({ file, id }) => ({ id, file }));
  }

  async add(): Promise<void> {
    const root = await createCa(`Rollcall services ${randomTag()}`, this.#nowMs, 1);
    mkdirSync(this.#path, { recursive: true, mode: 0o700 });
    writePair(this.#path, rootIdOf(new X509Certificate(root.certificate)), root);
  }

  /** Gives a member a new intermediate CA of each root. Resolves with its file; undefined: there is no root. */
  async writeIssuers(member: string, folder: string): Promise<string | undefined> {
    const roots = this.#read();
    if (roots.length === 0) return undefined;
    const issuers = await Promise.all(
      roots.map(({ root }) => createIssuer(root, `Rollcall issuer ${member.slice(0, 38)} ${randomTag()}`, this.#nowMs)),
    );
    const file = join(folder, issuerFileName);
    replaceFile(file, issuers.map(({ certificate, key }) => certificate + key).join(''), 0o600);
    return file;
  }

  #read(): (RootFile & { readonly root: Issued; readonly fromMs: number })[] {
    const names = existsSync(this.#path) ? readdirSync(this.#path).filter((name) => name.endsWith('.crt')) : [];
    const roots = names.map((name) => {
      const file = join(this.#path, name);
      try {
        const certificate = new X509Certificate(readFileSync(file));
        const key = readFileSync(file.replace(/crt$/, 'key'), 'utf8');
        if (!certificate.checkPrivateKey(createPrivateKey(key)))
          throw new Error('its key belongs to another certificate');
        return {
          id: rootIdOf(certificate),
          file,
          root: { certificate: certificate.toString(), key },
          fromMs: Date.parse(certificate.validFrom),
        };
      } catch (error) {
        const hint = 'restore the certificate and its key, or delete both once the cluster has no such root';
        throw new CliError(exitCodes.usage, `cannot load the root ${file}: ${(error as Error).message}`, hint);
      }
    });
    return roots.sort((a, b) => a.fromMs - b.fromMs);
  }
}
