import { clientIn, clientUri, memberIn, memberUri } from '../../domain/security/certificate-names.ts';
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pemParts } from '../../base/text/pem.ts';
import { counted } from '../../base/text/quantities.ts';
import type { ClientTls } from '../../client/connection/client-tls.ts';
import { shellQuote } from '../../format/shell-quote.ts';
import { type Issued, issue, createCa } from '../../server/tls/certificate-authority.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { MemberFiles } from './member-files.ts';
import { certificateMode, keyMode, randomTag, replaceFile, writePair } from './pem-files.ts';
import { type RootFile, ServiceRoots } from './service-roots.ts';
import { configurationOf, type PlannedMember } from './member-template.ts';

/** A certificate in the folder. */
export interface KnownCertificate {
  readonly name: string;
  readonly kind: 'member' | 'client';
  readonly folder: string;
  readonly expiresMs: number;
  /** Which CA signed it. Set only during a CA rotation. */
  readonly authority?: 'old' | 'new';
}

const authorities = { member: 'members-ca', client: 'clients-ca' } as const;
const kinds = ['member', 'client'] as const;
type Kind = (typeof kinds)[number];
/** Programs on the machine of the member may use these names. */
const localHosts = ['localhost', '127.0.0.1', '::1'];

/**
 * The folder that `rollcall init` creates: the CAs, and a subfolder for each member and client.
 *
 * During a rotation, a CA's certificate file holds the old certificate followed by the new one, and everybody trusts
 * both. The first key in its key file is the signing key.
 */
export class ClusterFolder {
  readonly #path: string;
  readonly #nowMs: number;
  readonly #serviceRoots: ServiceRoots;

  constructor(path: string, nowMs: number) {
    this.#path = path;
    this.#nowMs = nowMs;
    this.#serviceRoots = new ServiceRoots(path, nowMs);
  }

  get exists(): boolean {
    return existsSync(this.#path);
  }

  async addAuthorities(): Promise<void> {
    makeFolder(join(this.#path, 'authority'));
    for (const kind of kinds) this.#writeAuthority(kind, await this.#newAuthority(kind));
  }

  /** Creates new CAs and adds them to every trust bundle. The old CAs still sign. */
  async addNewAuthorities(): Promise<void> {
    const replaceable = kinds.filter((kind) => !this.#isReplaced(kind));
    if (replaceable.length === 0) {
      const hint = 'continue with `rollcall certs rotate --renew`, and then `rollcall certs rotate --finish`';
      throw new CliError(exitCodes.conflict, 'a CA rotation is already in progress', hint);
    }
    for (const kind of replaceable) {
      const old = this.#authority(kind);
      const next = await this.#newAuthority(kind);
      const certificate = old.certificate + next.certificate;
      this.#distribute(kind, certificate);
      // Written last, so that an interrupted command can be retried.
      this.#writeAuthority(kind, { certificate, key: old.key + next.key });
    }
  }

  /** Switches signing to the new CAs, and reissues all certificates. */
  async renewByNewAuthorities(): Promise<readonly KnownCertificate[]> {
    for (const kind of this.#replacedKinds()) {
      const path = this.#authorityPath(kind, 'key');
      replaceFile(path, pemParts(readFileSync(path, 'utf8')).at(-1) ?? '', keyMode);
    }
    return this.renew();
  }

  /** Removes the old CAs from every trust bundle. */
  removeOldAuthorities(): void {
    const replaced = this.#replacedKinds();
    const left = this.certificates().filter(({ authority }) => authority === 'old');
    const isOldInUse = replaced.some((kind) => this.#authority(kind).certificate !== this.#trusted(kind).at(-1));
    if (left.length > 0 || isOldInUse) {
      const names = left.map(({ kind, name }) => `${kind} ${name}`).join(', ');
      const hint = 'run `rollcall certs rotate --renew`, and copy the new certificates before you finish';
      throw new CliError(exitCodes.conflict, `the old CAs are still in use: ${names || 'they sign'}`, hint);
    }
    for (const kind of replaced) {
      const certificate = this.#trusted(kind).at(-1) ?? '';
      this.#distribute(kind, certificate);
      replaceFile(this.#authorityPath(kind, 'crt'), certificate, certificateMode);
    }
  }

  /** Resolves with its folder. */
  addInitialMember(member: PlannedMember, members: readonly PlannedMember[]): Promise<string> {
    return this.#addMember(member, configurationOf(member, members, []));
  }

  /** Resolves with notes for the operator. @param servers Client addresses of the cluster that it joins. */
  async addJoiningMember(member: PlannedMember, servers: readonly string[]): Promise<readonly string[]> {
    const { files, notes, text } = new MemberFiles(this.#path).share(
      member,
      configurationOf(member, [member], servers),
    );
    const folder = await this.#addMember(member, text);
    for (const [name, source] of files) cpSync(source, join(folder, name), { recursive: true, dereference: true });
    this.#nameToClients(member);
    return notes;
  }

  async #addMember(member: PlannedMember, configuration: string): Promise<string> {
    const folder = join(this.#path, member.id);
    this.#rejectExisting(folder);
    const { id, host } = member;
    const hosts = [...new Set([host, ...localHosts])];
    const signed = { name: id, uri: memberUri(id), hosts, nowMs: this.#nowMs };
    const issued = await issue(this.#authority('member'), signed);
    makeFolder(folder);
    writePair(folder, 'member', issued);
    for (const each of kinds) this.#copyAuthority(each, join(folder, `${authorities[each]}.crt`));
    writeFileSync(join(folder, 'member.yaml'), configuration);
    await this.#serviceRoots.writeIssuers(id, folder);
    return folder;
  }

  #nameToClients({ host, port }: PlannedMember): void {
    const address = host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
    for (const { folder } of this.certificates().filter(({ kind }) => kind === 'client')) {
      const path = join(folder, 'client.env');
      if (!existsSync(path)) continue;
      const variables = readFileSync(path, 'utf8');
      replaceFile(
        path,
        variables.replace(/^ROLLCALL_SERVER=.*$/m, (line) => `${line},${address}`),
        0o600,
      );
    }
  }

  #namedServers(): readonly string[] | undefined {
    const path = join(this.#path, 'clients/operator/client.env');
    const [, named] = /^ROLLCALL_SERVER=(.+)$/m.exec(existsSync(path) ? readFileSync(path, 'utf8') : '') ?? [];
    return named?.split(',');
  }

  /** Prefers the operator's client.env, which names all members even if their folders were moved to their machines. */
  #servers(): readonly string[] {
    const servers = this.#namedServers() ?? new MemberFiles(this.#path).clientAddresses();
    if (servers.length > 0) return servers;
    throw new CliError(exitCodes.usage, `${this.#path} names no member`, 'name the members with --server', {
      field: 'server',
    });
  }

  /** Undefined unless the folders of some members were moved away, so that no command reaches their certificates. */
  absenceWarning(): string | undefined {
    const named = new Set(this.#namedServers()).size;
    const present = this.certificates().filter(({ kind }) => kind === 'member').length;
    if (present >= named) return undefined;
    return (
      `warning: clients/operator/client.env names ${counted(named, 'member')}, but the folder has ${present}; ` +
      'the others keep their old files; copy their folders back, or take removed members out of that file'
    );
  }

  /** How the operator reaches the cluster; undefined if that client's folder was moved away. */
  operator(): { readonly servers: readonly string[]; readonly tls: ClientTls } | undefined {
    const folder = join(this.#path, 'clients/operator');
    const tls = tlsFilesIn(folder);
    return existsSync(tls.key) ? { servers: this.#servers(), tls } : undefined;
  }

  /**
   * @param servers Addresses for its client.env. Default: the members in this folder.
   * @param beforeWriting Runs once the certificate is issued. If it fails, the folder stays unchanged.
   */
  async addClient(name: string, servers?: readonly string[], beforeWriting?: () => Promise<void>): Promise<string> {
    const folder = join(this.#path, 'clients', name);
    this.#rejectExisting(folder);
    const issued = await issue(this.#authority('client'), {
      name,
      uri: clientUri(name),
      hosts: [],
      nowMs: this.#nowMs,
    });
    const addresses = servers ?? this.#servers();
    await beforeWriting?.();
    makeFolder(folder);
    writePair(folder, 'client', issued);
    const { ca, certificate, key } = tlsFilesIn(folder);
    this.#copyAuthority('member', ca);
    const variables = {
      ROLLCALL_SERVER: addresses.join(','),
      ROLLCALL_CA: ca,
      ROLLCALL_CERTIFICATE: certificate,
      ROLLCALL_KEY: key,
    };
    // Docker's --env-file keeps quotes, so only a value that the shell would misread gets them.
    const quoted = (value: string): string => (/[\s"'`$&;|<>()\\]/.test(value) ? shellQuote(value) : value);
    const lines = Object.entries(variables).map(([variable, value]) => `${variable}=${quoted(value)}\n`);
    writeFileSync(join(folder, 'client.env'), lines.join(''), { mode: 0o600 });
    return folder;
  }

  /** Replaces all certificates and keys, or those of one client, keeping their names. */
  async renew(client?: string): Promise<readonly KnownCertificate[]> {
    const isChosen = ({ kind, name }: KnownCertificate): boolean =>
      client === undefined || (kind === 'client' && name === client);
    const known = this.certificates().filter(isChosen);
    if (known.length === 0 && client !== undefined) {
      throw new CliError(exitCodes.notFound, `${this.#path} has no client ${client}`, 'see `rollcall certs list`');
    }
    // Fail in the wrong folder: otherwise a scheduled job would silently renew nothing until the certificates expire.
    if (known.length === 0) {
      this.#authority('member');
      const hint = 'copy the folders of the members and clients back into it';
      throw new CliError(exitCodes.notFound, `${this.#path} has no certificate to renew`, hint);
    }
    for (const { kind, folder } of known) {
      const path = join(folder, `${kind}.crt`);
      const old = new X509Certificate(readFileSync(path));
      const names = (old.subjectAltName ?? '').split(', ');
      const uri = names.find((name) => name.startsWith('URI:'))?.slice('URI:'.length) ?? '';
      const hosts = names.flatMap((name) => /^(?:DNS|IP Address):(.+)$/.exec(name)?.[1] ?? []);
      const name = (kind === 'member' ? memberIn : clientIn)(old.subjectAltName) ?? '';
      writePair(folder, kind, await issue(this.#authority(kind), { name, uri, hosts, nowMs: this.#nowMs }));
    }
    if (client === undefined) await this.#writeIssuers();
    return this.certificates().filter(isChosen);
  }

  /** Gives each voter an issuer of every root for services. Creates a root if there is none, or on request. */
  async addIssuers(
    withNewRoot: boolean,
  ): Promise<{ readonly roots: readonly RootFile[]; readonly files: readonly string[] }> {
    if (!this.certificates().some(({ kind }) => kind === 'member')) {
      const hint = 'name the folder of `rollcall init` with --directory; it needs the folders of the members';
      throw new CliError(exitCodes.usage, `${this.#path} has no member`, hint, { field: 'directory' });
    }
    // Without the folder "authority", an existing root would go unnoticed.
    this.#authority('member');
    if (withNewRoot || this.#serviceRoots.list().length === 0) await this.#serviceRoots.add();
    return { files: await this.#writeIssuers(), roots: this.#serviceRoots.list() };
  }

  async #writeIssuers(): Promise<string[]> {
    if (this.#serviceRoots.list().length === 0) return [];
    const readReplicas = new MemberFiles(this.#path).readReplicas();
    const voters = this.certificates().filter(
      ({ folder, kind }) => kind === 'member' && !readReplicas.includes(folder),
    );
    const files = await Promise.all(voters.map(({ folder, name }) => this.#serviceRoots.writeIssuers(name, folder)));
    return files.filter((file) => file !== undefined);
  }

  certificates(): readonly KnownCertificate[] {
    const found: KnownCertificate[] = [];
    const authorityOf = (kind: Kind, certificate: X509Certificate): Pick<KnownCertificate, 'authority'> => {
      if (!this.#isReplaced(kind)) return {};
      const isNew = certificate.verify(new X509Certificate(this.#trusted(kind).at(-1) ?? '').publicKey);
      return { authority: isNew ? 'new' : 'old' };
    };
    for (const [parent, kind] of [
      [this.#path, 'member'],
      [join(this.#path, 'clients'), 'client'],
    ] as const) {
      for (const name of existsSync(parent) ? readdirSync(parent).toSorted() : []) {
        const path = join(parent, name, `${kind}.crt`);
        if (!existsSync(path)) continue;
        const certificate = new X509Certificate(readFileSync(path));
        const expiresMs = Date.parse(certificate.validTo);
        found.push({ name, kind, folder: join(parent, name), expiresMs, ...authorityOf(kind, certificate) });
      }
    }
    return found;
  }

  #rejectExisting(folder: string): void {
    if (!existsSync(folder)) return;
    throw new CliError(exitCodes.conflict, `${folder} already exists`, 'choose another name, or remove the folder');
  }

  #newAuthority(kind: Kind): Promise<Issued> {
    return createCa(`Rollcall ${kind}s ${randomTag()}`, this.#nowMs);
  }

  /** The signing CA. */
  #authority(kind: Kind): Issued {
    try {
      const [key = ''] = pemParts(readFileSync(this.#authorityPath(kind, 'key'), 'utf8'));
      const own = createPrivateKey(key);
      const certificates = pemParts(readFileSync(this.#authorityPath(kind, 'crt'), 'utf8'));
      const certificate = certificates.find((pem) => new X509Certificate(pem).checkPrivateKey(own));
      if (certificate === undefined) throw new Error(`${authorities[kind]}.key is not the key of the certificate`);
      return { certificate, key };
    } catch (error) {
      const hint = 'restore the folder "authority" that `rollcall init` created, or name its parent with --directory';
      throw new CliError(exitCodes.usage, `cannot load the CA: ${(error as Error).message}`, hint);
    }
  }

  /** The trusted CA certificates; empty if the "authority" folder was moved away. */
  #trusted(kind: Kind): readonly string[] {
    const path = this.#authorityPath(kind, 'crt');
    return existsSync(path) ? pemParts(readFileSync(path, 'utf8')) : [];
  }

  #isReplaced(kind: Kind): boolean {
    return this.#trusted(kind).length > 1;
  }

  #replacedKinds(): readonly Kind[] {
    const replaced = kinds.filter((kind) => this.#isReplaced(kind));
    if (replaced.length > 0) return replaced;
    // Throws if the "authority" folder was moved away.
    this.#authority('member');
    const hint = 'if you have just finished, all is done; to replace the CAs, begin with `rollcall certs rotate`';
    throw new CliError(exitCodes.conflict, 'no CA rotation is in progress', hint);
  }

  /** Writes the trust bundle into the folder of each member and client. */
  #distribute(kind: Kind, certificates: string): void {
    for (const { kind: owner, folder } of this.certificates()) {
      if (owner === 'member') replaceFile(join(folder, `${authorities[kind]}.crt`), certificates, certificateMode);
      else if (kind === 'member') replaceFile(join(folder, 'ca.crt'), certificates, certificateMode);
    }
  }

  #writeAuthority(kind: Kind, pair: Issued): void {
    writePair(join(this.#path, 'authority'), authorities[kind], pair);
  }

  #authorityPath(kind: Kind, ending: 'crt' | 'key'): string {
    return join(this.#path, 'authority', `${authorities[kind]}.${ending}`);
  }

  #copyAuthority(kind: Kind, to: string): void {
    writeFileSync(to, readFileSync(this.#authorityPath(kind, 'crt')));
  }
}

function makeFolder(path: string): void {
  mkdirSync(path, { recursive: true, mode: 0o700 });
}

function tlsFilesIn(folder: string): Readonly<Record<'ca' | 'certificate' | 'key', string>> {
  return { ca: join(folder, 'ca.crt'), certificate: join(folder, 'client.crt'), key: join(folder, 'client.key') };
}
