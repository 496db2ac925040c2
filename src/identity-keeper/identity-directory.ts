import { randomUUID } from 'node:crypto';
import { access, constants, mkdir, readFile, rm, stat, utimes } from 'node:fs/promises';
import { join } from 'node:path';
import { NewFile } from '../base/new-file.ts';
import type { ServiceTlsNames, Trust } from '../client/admin/identity-orders.ts';
import type { IdentityPaths } from '../client/mutual-tls/identity-files.ts';
import { callerModes, type CallerRule } from '../domain/security/caller-rule.ts';

/** What a program keeps from the cluster, so that it can start without a member. */
export interface Held {
  readonly trust?: Trust | undefined;
  readonly rule?: CallerRule | undefined;
  readonly tls?: ServiceTlsNames | undefined;
}

/** A problem with the files or the cluster that waiting does not solve. */
export class IdentityError extends Error {
  override readonly name = 'IdentityError';
  /** The next step. */
  readonly hint: string;

  constructor(message: string, hint: string) {
    super(message);
    this.hint = hint;
  }
}

/** The group may read the files, for a proxy that runs as another user. A new directory admits only its owner. */
const fileMode = 0o640;

export function identityPathsIn(directory: string): IdentityPaths {
  const identity = join(directory, 'identity.pem');
  return { certificate: identity, key: identity, roots: join(directory, 'roots.pem') };
}

/** The files of one service's identity. Several programs of that service may share them. */
export class IdentityDirectory {
  readonly paths: IdentityPaths;
  readonly #path: string;
  readonly #target: string;

  /** @param target `namespace/service`. */
  constructor(path: string, target: string) {
    this.#path = path;
    this.#target = target;
    this.paths = identityPathsIn(path);
  }

  /** Creates the directory if necessary. @throws IdentityError */
  async open(): Promise<Held> {
    try {
      await mkdir(this.#path, { recursive: true, mode: 0o700 });
      await access(this.#path, constants.W_OK);
    } catch (error) {
      throw new IdentityError(
        `cannot write to ${this.#path} (${(error as NodeJS.ErrnoException).code})`,
        'name a directory that this user may write',
      );
    }
    const path = join(this.#path, 'rules.json');
    let stored: Held & { readonly service?: unknown };
    try {
      stored = JSON.parse(await readFile(path, 'utf8')) as typeof stored;
      if (!isWellFormed(stored)) throw new Error('corrupt');
    } catch (error) {
      const { code = 'it is corrupt' } = error as NodeJS.ErrnoException;
      if (code === 'ENOENT') return {};
      // Ignoring it could weaken the rule after a restore.
      throw new IdentityError(
        `cannot read ${path} (${code})`,
        'correct its permissions, or remove it while the members run',
      );
    }
    const { rule, service, tls, trust } = stored;
    if (service === this.#target) return { trust, rule, tls };
    throw new IdentityError(
      `${this.#path} belongs to ${String(service)}`,
      `give ${this.#target} a directory of its own`,
    );
  }

  saveHeld(held: Held): Promise<void> {
    return this.#replace({ 'rules.json': `${JSON.stringify({ service: this.#target, ...held }, undefined, 2)}\n` });
  }

  /** Whether the members have the record of a relay at this address, so that withdrawals wait for it (from level 11 on). */
  isRecorded(address: string): Promise<boolean> {
    return access(join(this.#path, markOf(address))).then(
      () => true,
      () => false,
    );
  }

  async markRecorded(address: string, isRecorded: boolean): Promise<void> {
    if (isRecorded === (await this.isRecorded(address))) return;
    const name = markOf(address);
    await (isRecorded ? this.#replace({ [name]: '' }) : rm(join(this.#path, name), { force: true }));
  }

  /** Replaces the file only if it differs, since some programs reload at every change. */
  async saveRoots(roots: readonly string[]): Promise<void> {
    const text = roots.join('');
    if ((await readFile(this.paths.roots, 'utf8').catch(() => '')) === text) return;
    await this.#saveSecret('roots', { validation_context: { trusted_ca: { inline_string: text } } });
    await this.#touch('identity.pem', 'certificate.pem');
    await this.#replace({ 'roots.pem': text });
  }

  /** One file has both, so that no reader gets a key without its certificate. */
  async saveIdentity(chain: string, key: string): Promise<void> {
    const own = { certificate_chain: { inline_string: chain }, private_key: { inline_string: key } };
    await this.#saveSecret('own', { tls_certificate: own });
    // Some programs cannot read certificates from a file that also has a key.
    await this.#replace({ 'identity.pem': chain + key, 'certificate.pem': chain });
    await this.#touch('roots.pem');
  }

  /** gRPC for Java reloads only when the modification times of certificate, key and roots have all changed. */
  async #touch(...names: readonly string[]): Promise<void> {
    // The directory has just changed.
    const { mtime } = await stat(this.#path);
    for (const name of names) {
      const path = join(this.#path, name);
      await utimes(path, mtime, mtime).catch(async () => {
        // It belongs to another user, or does not exist yet. Writing a key again could undo that user's renewal.
        if (path !== this.paths.roots) return;
        const text = await readFile(path, 'utf8').catch(() => undefined);
        if (text !== undefined) await this.#replace({ [name]: text });
      });
    }
  }

  /** For Envoy. It names no other file, so it works wherever a container mounts the directory. */
  #saveSecret(name: string, content: object): Promise<void> {
    const secret = {
      '@type': 'type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.Secret',
      name,
      ...content,
    };
    return this.#replace({ [`${name}.json`]: `${JSON.stringify({ resources: [secret] })}\n` });
  }

  /** All are written first, so that a reader hardly ever finds an old one beside a new one. */
  async #replace(texts: Readonly<Record<string, string>>): Promise<void> {
    await mkdir(this.#path, { recursive: true, mode: 0o700 });
    const files: NewFile[] = [];
    try {
      for (const [name, text] of Object.entries(texts)) {
        const file = await NewFile.open(join(this.#path, name), join(this.#path, `.${name}.${randomUUID()}`), fileMode);
        files.push(file);
        await file.write(Buffer.from(text));
        await file.sync();
      }
      await Promise.all(files.map((file) => file.finish(true)));
    } finally {
      await Promise.all(files.map((file) => file.discard()));
    }
  }
}

function markOf(address: string): string {
  return `relay-${address.replace(/[^\w.-]/g, '_')}`;
}

function isWellFormed({ rule, trust }: Held): boolean {
  const areTexts = (values: unknown): boolean =>
    Array.isArray(values) && values.every((each) => typeof each === 'string');
  const isRule =
    rule === undefined ||
    (callerModes.includes(rule.mode) && areTexts(rule.callers) && areTexts([rule.identity, rule.clusterId]));
  return (
    isRule && (trust === undefined || (areTexts(trust.roots) && areTexts([trust.clusterId]) && trust.lifetimeMs > 0))
  );
}
