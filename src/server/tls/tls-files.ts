import { memberIn, memberUri } from '../../domain/security/certificate-names.ts';
import { createHash, createPrivateKey, X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import type { Validity } from '../../domain/security/certificate-age.ts';
import type { Clock } from '../../base/clock.ts';
import { StorageError } from '../../domain/errors.ts';
import { pemParts } from '../../base/text/pem.ts';
import type { TlsMaterial, TlsSource } from '../../daemon/net/tls.ts';

/** Absolute paths of PEM files. */
export interface TlsPaths {
  readonly certificate: string;
  readonly key: string;
  readonly memberCa: string;
  /** Absent: no client certificates. */
  readonly clientCa?: string | undefined;
}

export interface TlsFilesOptions {
  readonly paths: TlsPaths;
  readonly memberId: string;
  readonly clock: Clock;
  /** Called once for each reason why the files cannot be used. The last good ones stay in use. */
  readonly onRejected: (error: Error) => void;
  readonly onRenewed: (validity: Validity) => void;
}

/** The files are polled, since change notifications do not work on every file system. */
const lookEveryMs = 5_000;

/** The certificates of a member on its disk. Renewed files are used without a restart. */
export class TlsFiles implements TlsSource {
  readonly #options: TlsFilesOptions;
  readonly #listeners: (() => void)[] = [];
  #material: TlsMaterial;
  #validity: Validity;
  #seen: string;
  /** Why the files cannot be used; '': they can. */
  #rejection = '';

  private constructor(options: TlsFilesOptions, texts: Texts) {
    const { material, validity } = checked(texts, options);
    this.#options = options;
    this.#material = material;
    this.#validity = validity;
    this.#seen = digestOf(texts);
    this.#arm();
  }

  /** Rejects with StorageError that names the file and what is wrong with it. */
  static async open(options: TlsFilesOptions): Promise<TlsFiles> {
    return new TlsFiles(options, await read(options.paths));
  }

  get material(): TlsMaterial {
    return this.#material;
  }

  /** The validity period of this member's certificate. */
  get validity(): Validity {
    return this.#validity;
  }

  get rejection(): string {
    return this.#rejection;
  }

  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  #arm(): void {
    this.#options.clock.setTimer(lookEveryMs, () => void this.#look(), { unref: true });
  }

  async #look(): Promise<void> {
    const { onRejected, onRenewed, paths } = this.#options;
    try {
      const texts = await read(paths);
      const digest = digestOf(texts);
      const renewed = digest === this.#seen ? undefined : checked(texts, this.#options);
      this.#rejection = '';
      if (renewed === undefined) return;
      this.#seen = digest;
      const { material, validity } = renewed;
      this.#material = material;
      this.#validity = validity;
      for (const listener of this.#listeners) listener();
      onRenewed(validity);
    } catch (error) {
      // The renewal may be half done; the next poll picks up the remaining files.
      const rejected = error instanceof Error ? error : new Error(String(error));
      if (rejected.message !== this.#rejection) onRejected(rejected);
      this.#rejection = rejected.message;
    } finally {
      this.#arm();
    }
  }
}

/** Rejects with StorageError where a member could not use the files. */
export async function validityOf(paths: TlsPaths, memberId: string): Promise<Validity> {
  const { validity, material } = checked(await read(paths), { paths, memberId });
  rejectIncompleteChain(material.memberAuthorities, paths.memberCa);
  if (paths.clientCa !== undefined) rejectIncompleteChain(material.clientAuthorities, paths.clientCa);
  return validity;
}

/** OpenSSL trusts a CA only with its full chain up to a self-signed root. */
function rejectIncompleteChain(authorities: readonly string[], path: string): void {
  const all = authorities.map((pem) => new X509Certificate(pem));
  const loose = all.find((one) => !all.some((other) => one.checkIssued(other)));
  if (loose === undefined) return;
  const name = (text: string): string => text.replaceAll('\n', ', ');
  const text = `has the CA ${name(loose.subject)} without its issuer; add ${name(loose.issuer)}`;
  throw new StorageError('refused', path, text);
}

type Texts = Readonly<Record<keyof TlsPaths, string>>;

async function read({ certificate, key, memberCa, clientCa }: TlsPaths): Promise<Texts> {
  return {
    certificate: await textOf(certificate),
    key: await textOf(key),
    memberCa: await textOf(memberCa),
    clientCa: clientCa === undefined ? '' : await textOf(clientCa),
  };
}

async function textOf(path: string): Promise<string> {
  try {
    return await readFile(path, 'utf8');
  } catch (error) {
    throw new StorageError('refused', path, `cannot be read: ${(error as Error).message}`);
  }
}

function digestOf(texts: Texts): string {
  const hash = createHash('sha256');
  for (const name of ['certificate', 'key', 'memberCa', 'clientCa'] as const) hash.update(texts[name]).update('\0');
  return hash.digest('hex');
}

function checked(
  texts: Texts,
  { memberId, paths }: Pick<TlsFilesOptions, 'memberId' | 'paths'>,
): { readonly material: TlsMaterial; readonly validity: Validity } {
  const memberAuthorities = certificatesIn(texts.memberCa, paths.memberCa);
  const clientAuthorities = paths.clientCa === undefined ? [] : certificatesIn(texts.clientCa, paths.clientCa);
  const [own = ''] = certificatesIn(texts.certificate, paths.certificate);
  const certificate = new X509Certificate(own);
  const reject = (path: string, text: string): never => {
    throw new StorageError('refused', path, text);
  };
  const named = memberIn(certificate.subjectAltName);
  if (named !== memberId) {
    const found = named === undefined ? 'names no member' : `belongs to member ${named}`;
    reject(paths.certificate, `${found}; this member needs one with the URI ${memberUri(memberId)}`);
  }
  try {
    if (!certificate.checkPrivateKey(createPrivateKey(texts.key)))
      reject(paths.key, 'is not the key of the certificate');
  } catch (error) {
    if (error instanceof StorageError) throw error;
    reject(paths.key, `holds no private key: ${(error as Error).message}`);
  }
  const isSigned = memberAuthorities.some((pem) => certificate.verify(new X509Certificate(pem).publicKey));
  if (!isSigned) {
    const issuer = certificate.issuer.replaceAll('\n', ', ');
    reject(paths.certificate, `is not signed by any CA in ${paths.memberCa}; add the CA ${issuer} there`);
  }
  const material = { certificate: texts.certificate, key: texts.key, memberAuthorities, clientAuthorities };
  return {
    material,
    validity: { validFromMs: Date.parse(certificate.validFrom), expiresMs: Date.parse(certificate.validTo) },
  };
}

/** Splits and validates a PEM file, since OpenSSL silently accepts a truncated or empty one. */
export function certificatesIn(text: string, path: string): readonly string[] {
  const parts = pemParts(text);
  if (parts.length === 0) throw new StorageError('refused', path, 'holds no certificate in PEM format');
  for (const [i, part] of parts.entries()) {
    try {
      new X509Certificate(part);
    } catch {
      throw new StorageError(
        'refused',
        path,
        `certificate ${i + 1} of ${parts.length} cannot be read; is the file truncated?`,
      );
    }
  }
  return parts;
}
