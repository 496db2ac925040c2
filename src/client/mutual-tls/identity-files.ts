import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createSecureContext, type SecureContext } from 'node:tls';
import type { Clock, Timer } from '../../base/clock.ts';
import { spiffeIdIn } from '../../domain/security/spiffe-id.ts';

/** The paths of PEM files. `certificate` includes the chain, and may be the same file as `key`. */
export interface IdentityPaths {
  readonly certificate: string;
  readonly key: string;
  readonly roots: string;
}

/** One valid version of the files. Each version is a new object. */
export interface IdentitySet {
  /** The PEM text of the files, named as in the options of `node:tls`. */
  readonly pem: { readonly cert: string; readonly key: string; readonly ca: string };
  /** Presents the certificate, and trusts only the roots. These may be intermediate CAs, as from cert-manager. */
  readonly context: SecureContext;
  /** The certificate's SPIFFE ID; undefined if it has none. */
  readonly id: string | undefined;
  /** The end of the certificate's validity, ms since 1970. */
  readonly expiresMs: number;
}

interface IdentityFilesOptions {
  readonly paths: IdentityPaths;
  readonly clock: Clock;
  /** Called once for each problem that leaves the last valid set in use. */
  readonly warn: (message: string) => void;
}

/** Only polling detects renames and swapped links on every file system. */
export const identityPollMs = 1_000;

/** Holds the last valid version of a program's certificate, key and roots. Reads nothing before its first use. */
export class IdentityFiles {
  readonly #options: IdentityFilesOptions;
  readonly #listeners = new Set<() => void>();
  #set: IdentitySet | undefined;
  #problem = '';
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(options: IdentityFilesOptions) {
    this.#options = options;
  }

  /** Undefined until the files have been valid once; `problem` then says why. */
  get current(): IdentitySet | undefined {
    if (this.#timer === undefined) this.#poll();
    return this.#set;
  }

  /** What was wrong at the last reading, with the file's path; '' if nothing was. */
  get problem(): string {
    return this.#problem;
  }

  /** Calls the listener after each new valid version, but not for the first reading. Returns its removal. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Reads the files now, for a program that has just written them. */
  reload(): void {
    const before = this.#set;
    this.#read();
    if (this.#set !== before) for (const listener of this.#listeners) listener();
  }

  /** Stops polling. `current` keeps its value. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #poll(): void {
    const isFirst = this.#timer === undefined;
    this.#timer = this.#options.clock.setTimer(identityPollMs, () => this.#poll(), { unref: true });
    if (this.#isClosed) this.#timer.cancel();
    if (isFirst) this.#read();
    else this.reload();
  }

  #read(): void {
    const { paths, warn } = this.#options;
    try {
      const pem = readPem(paths);
      const held = this.#set?.pem;
      if (pem.cert !== held?.cert || pem.key !== held.key || pem.ca !== held.ca) this.#set = setOf(pem, paths);
      this.#problem = '';
    } catch (error) {
      const { message } = error as Error;
      if (message !== this.#problem && this.#set !== undefined) warn(`${message}; the previous identity stays in use`);
      this.#problem = message;
    }
  }
}

function readPem({ certificate, key, roots }: IdentityPaths): IdentitySet['pem'] {
  const read = (path: string): string => explained(`${path} cannot be read`, () => readFileSync(path, 'utf8'));
  const cert = read(certificate);
  // A second reading of the same file could see its next version.
  return { cert, key: key === certificate ? cert : read(key), ca: read(roots) };
}

function setOf(pem: IdentitySet['pem'], paths: IdentityPaths): IdentitySet {
  const leaf = firstCertificate(pem.cert, paths.certificate);
  // `createSecureContext` ignores invalid roots, and trusts those of the system if the text is empty.
  firstCertificate(pem.ca, paths.roots);
  const key = explained(`${paths.key} holds no unencrypted private key`, () => createPrivateKey(pem.key));
  if (!leaf.checkPrivateKey(key)) {
    throw new Error(`the key in ${paths.key} does not match the certificate in ${paths.certificate}`);
  }
  const context = explained(`${paths.certificate} cannot be used for TLS`, () =>
    createSecureContext({ allowPartialTrustChain: true, ...pem }),
  );
  return { pem, context, id: spiffeIdIn(leaf.subjectAltName), expiresMs: Date.parse(leaf.validTo) };
}

/** Checks the others too, since a file that is being written may end within one. */
function firstCertificate(text: string, path: string): X509Certificate {
  const begin = '-----BEGIN CERTIFICATE-----';
  const [first] = text
    .split(begin)
    .slice(1)
    .map((rest) => explained(`${path} holds an invalid certificate`, () => new X509Certificate(begin + rest)));
  if (first === undefined) throw new Error(`${path} holds no PEM certificate`);
  return first;
}

function explained<Result>(problem: string, action: () => Result): Result {
  try {
    return action();
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    throw new Error(`${problem} (${code ?? message})`, { cause: error });
  }
}
