import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { isAbsolute, join, normalize } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { parseDocument } from 'yaml';
import { isLoopback } from '../../base/net/loopback.ts';
import { FileError } from '../../base/text/file-text.ts';
import { readYaml } from '../../base/text/yaml-text.ts';
import { formatHostPort, parseHostPort } from '../../daemon/config/config-fields.ts';
import { quoteIfNeeded } from '../../format/shell-quote.ts';
import { isGroup } from '../config/key-parts.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { listenHostOf, type PlannedMember } from './member-template.ts';

/** The configuration of a new member, with what it shares with the others. */
export interface SharedConfiguration {
  readonly text: string;
  /** The source of each file or folder to copy, by its path in the member's folder. */
  readonly files: ReadonlyMap<string, string>;
  readonly notes: readonly string[];
}

interface MemberFile {
  readonly name: string;
  readonly folder: string;
  /** The values as written, by paths such as `auth.jwt`. */
  readonly keys: ReadonlyMap<string, unknown>;
}

/** Keys that describe one member. All others are shared, so that a new key is not forgotten. */
const ownKeys: ReadonlySet<string> = new Set([
  'memberId',
  'dataDirectory',
  'initialMembers',
  'join',
  'learner',
  'rejoin',
  'storage.skipEntries',
  'listen.client',
  'listen.peer',
  'listen.http',
  'tls.certificate',
  'tls.key',
  'tls.memberCa',
  'tls.clientCa',
]);

/** The `member.yaml` of each member in the folder of `rollcall init`. */
export class MemberFiles {
  readonly #members: readonly MemberFile[];

  /** @throws CliError if a file is not valid YAML. */
  constructor(path: string) {
    this.#members = (existsSync(path) ? readdirSync(path).toSorted() : [])
      .map((name) => ({ name, folder: join(path, name) }))
      .filter(({ folder }) => existsSync(join(folder, 'member.yaml')))
      .map((member) => ({ ...member, keys: keysIn(join(member.folder, 'member.yaml')) }));
  }

  clientAddresses(): readonly string[] {
    return [...new Set(this.#members.flatMap(({ keys }) => textsIn(keys.get('initialMembers'), ['client'])))];
  }

  /** Their folders. */
  readReplicas(): readonly string[] {
    return this.#members.filter(({ keys }) => keys.get('learner') === true).map(({ folder }) => folder);
  }

  /** Adds the shared keys to a new member's configuration. Where the members differ, the most common value wins. */
  share(member: PlannedMember, template: string): SharedConfiguration {
    const document = parseDocument(template);
    const files = new Map<string, string>();
    const copy = ({ folder }: MemberFile, path: string): void => {
      const isInside = path !== '' && !isAbsolute(path) && !normalize(path).startsWith('..');
      if (isInside && existsSync(join(folder, path))) files.set(path, join(folder, path));
    };
    const notes: string[] = [];
    const written = keysOf(document.toJS());
    const shared = new Set(this.#members.flatMap(({ keys }) => [...keys.keys()].filter((key) => !ownKeys.has(key))));
    // In a cluster that does not enforce permissions yet, the new member would reject the clients of the others.
    if (this.#members.length > 0 && !shared.has('auth.enforce')) document.deleteIn(['auth', 'enforce']);
    for (const key of shared) {
      const [common, ...others] = this.#valuesOf(key, member);
      if (common === undefined) continue;
      const { source, value } = common;
      if (others.length > 0) notes.push(`note: the members differ in ${key}; ${member.id} follows ${source.name}`);
      if (value === undefined || isDeepStrictEqual(value, written.get(key))) continue;
      document.setIn(key.split('.'), value);
      if (key === 'auth.jwt') for (const path of textsIn(value, ['keys', 'ca', 'tokenFile'])) copy(source, path);
      if (key === 'auth.oidc')
        for (const path of textsIn([value], ['keyFile', 'clientSecretFile', 'ca'])) copy(source, path);
    }
    const tokens: unknown = document.get('remoteTokens');
    for (const source of this.#members) copy(source, typeof tokens === 'string' ? tokens : 'remote-tokens');
    notes.push(
      this.#members.length === 0
        ? "warning: no other member's folder is here; copy keys such as auth, audit and clusterName yourself"
        : "note: shared keys come from the members' files here; also copy those that you changed on their machines",
    );
    return { text: document.toString({ flowCollectionPadding: false, lineWidth: 0 }), files, notes };
  }

  /** The distinct values of a key, the most common first. In a tie, a value wins over its absence. */
  #valuesOf(key: string, member: PlannedMember): readonly { readonly source: MemberFile; readonly value: unknown }[] {
    const all = this.#members.map((source) => {
      const value = source.keys.get(key);
      return { source, value: key === 'listen.web' || key === 'listen.dns' ? moved(value, source, member) : value };
    });
    const same = ({ value }: { readonly value: unknown }) => all.filter((each) => isDeepStrictEqual(each.value, value));
    const rank = (each: { readonly value: unknown }): number =>
      same(each).length + (each.value === undefined ? 0 : 0.5);
    return all.filter((each) => same(each)[0] === each).toSorted((a, b) => rank(b) - rank(a));
  }
}

/** Adapts an optional listener of `source` to the new member, keeping its offset from the client port. */
function moved(listener: unknown, source: MemberFile, { host, port }: PlannedMember): unknown {
  const [address, client] = [listener, source.keys.get('listen.client')].map((text) =>
    typeof text === 'string' ? parseHostPort(text) : undefined,
  );
  if (address === undefined || client === undefined) return listener;
  const staysLocal = isLoopback(address.host) && address.host !== client.host;
  return formatHostPort({
    host: staysLocal ? address.host : listenHostOf(host),
    port: address.port === 0 ? 0 : address.port - client.port + port,
  });
}

function keysIn(file: string): ReadonlyMap<string, unknown> {
  try {
    return keysOf(readYaml(readFileSync(file, 'utf8'), file)[0]?.value);
  } catch (error) {
    const [problem = ''] = (error as Error).message.split('\n');
    throw new CliError(
      exitCodes.usage,
      error instanceof FileError ? problem : `${file}: ${problem}`,
      `correct the file; see \`rollcall check ${quoteIfNeeded(file)}\``,
    );
  }
}

function keysOf(group: unknown, prefix: string = ''): ReadonlyMap<string, unknown> {
  const entries = isGroup(group) ? Object.entries(group) : [];
  return new Map(
    entries.flatMap(([name, value]): (readonly [string, unknown])[] => {
      if (isGroup(value) && prefix === '') return [...keysOf(value, `${name}.`)];
      return value === null ? [] : [[prefix + name, value]];
    }),
  );
}

/** The texts that the items of a list have in these fields. */
function textsIn(list: unknown, fields: readonly string[]): string[] {
  const items: readonly unknown[] = Array.isArray(list) ? list : [];
  return items
    .filter(isGroup)
    .flatMap((item) => fields.map((name) => item[name]).filter((text) => typeof text === 'string'));
}
