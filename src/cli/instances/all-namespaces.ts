// Members list one namespace at a time, so --all-namespaces finds the namespaces and reads each.
import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import type { Consistency, Paged } from '../../client/types.ts';
import type { CliContext } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { everyNamespace } from '../output/names.ts';
import type { Column } from '../output/output.ts';

const concurrentReads = 8;

type Content = 'settings' | 'locks';

/** Undefined if the user may not read it, or the member is too old. */
export async function ifAvailable<R>(reading: Promise<R>): Promise<R | undefined> {
  try {
    return await reading;
  } catch (error) {
    if (isDenied(error) || (error instanceof ClientError && error.code === 'UNIMPLEMENTED')) return undefined;
    throw error;
  }
}

function isDenied(error: unknown): boolean {
  return error instanceof ClientError && error.code === 'PERMISSION_DENIED';
}

/** For `catch`: says what an older member lacks. */
export function tooOldFor(what: string, hint: string): (error: unknown) => never {
  return (error) => {
    if (!(error instanceof ClientError && error.code === 'UNIMPLEMENTED')) throw error;
    const { code, reason } = error;
    throw new CliError(exitCodes.other, `this member is too old to list ${what}`, hint, { code, reason });
  };
}

/** The namespaces with instances. */
export async function serviceNamespaces(client: RollcallClient, consistency?: Consistency) {
  return client.listNamespaces({ consistency }).catch(tooOldFor('namespaces', 'upgrade it, or name one with -n'));
}

/** The namespaces with settings, or with locks. Prints a note if they cannot be listed. */
export async function keyNamespaces(
  client: RollcallClient,
  { output }: CliContext,
  of: Content,
  consistency?: Consistency,
): Promise<readonly string[]> {
  try {
    if (consistency !== 'stale') return await client.config.sources.keyNamespaces(of);
  } catch (error) {
    if (isDenied(error)) return [];
    if (!(error instanceof ClientError && error.code === 'UNIMPLEMENTED')) throw error;
  }
  const why = consistency === 'stale' ? '--stale cannot' : 'this member is too old to';
  output.message(`note: ${why} say which namespaces have ${of}; those without an instance are missing`);
  return [];
}

interface Wanted {
  readonly consistency?: Consistency;
  /** Also look in namespaces that have only this. */
  readonly withOnly?: Content;
  /** Further namespaces to look in. */
  readonly also?: readonly string[] | undefined;
}

/** Reads the command's namespace, or with --all-namespaces each that the user may read, by name. */
export async function inNamespaces<R>(
  client: RollcallClient,
  context: CliContext,
  { also = [], consistency, withOnly }: Wanted,
  read: (namespace: string) => Promise<R>,
): Promise<readonly [R, ...R[]]> {
  if (context.allNamespaces !== true) return [await read(context.namespace)];
  const listed = await ifAvailable(serviceNamespaces(client, consistency));
  const names = new Set([context.namespace, 'default', ...also, ...(listed?.namespaces ?? []).map((n) => n.namespace)]);
  if (withOnly) for (const name of await keyNamespaces(client, context, withOnly, consistency)) names.add(name);
  const waiting = [...names].sort();
  const results: R[] = [];
  let denial: unknown;
  const readOrSkip = async (namespace: string): Promise<R[]> => {
    try {
      return [await read(namespace)];
    } catch (error) {
      if (!isDenied(error)) throw error;
      denial = error;
      return [];
    }
  };
  while (waiting.length > 0) {
    for (const found of await Promise.all(waiting.splice(0, concurrentReads).map(readOrSkip))) results.push(...found);
  }
  const [first, ...others] = results;
  if (first === undefined) throw denial;
  return [first, ...others];
}

/** Members leave out what the caller may not read, so a list of one namespace may only seem empty or complete. */
export async function notePartialList(
  client: RollcallClient,
  { allNamespaces, namespace, output }: CliContext,
  records: 'service' | 'key' | 'lock',
  { consistency, prefix = '' }: { readonly consistency?: Consistency | undefined; readonly prefix?: string } = {},
): Promise<void> {
  // The check needs a leader, unlike a stale read.
  if (allNamespaces === true || output.format === 'json' || consistency === 'stale') return;
  try {
    const can = { verb: 'read', [records]: `${namespace}/${prefix}*` } as const;
    const { allowed, enforcement, identity } = await client.access.whoAmI({ can });
    if (enforcement === 'on' && !allowed)
      output.message(`note: this leaves out any ${records}s in namespace ${namespace} that ${identity} may not read`);
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
  }
}

/** The freshness of several reads together. */
export function pagedTogether([first, ...others]: readonly [Paged, ...Paged[]]): Paged {
  return others.reduce(
    (all, { exact, firstRevision, header }) => ({
      header: header.revision < all.header.revision ? all.header : header,
      firstRevision: Math.min(all.firstRevision, firstRevision),
      exact: all.exact && exact && header.revision === all.header.revision,
    }),
    first,
  );
}

/** The value of `namespace` in a JSON document. */
export function listedNamespace({ allNamespaces, namespace }: CliContext): string {
  return allNamespaces === true ? everyNamespace : namespace;
}

/** The first column with --all-namespaces, otherwise none. */
export function namespaceColumns<T>({ allNamespaces }: CliContext, cell: (row: T) => string): readonly Column<T>[] {
  return allNamespaces === true ? [{ title: 'NAMESPACE', cell }] : [];
}

/** Like `namespaceColumns`, for one row of `Output.table`. */
export function namespaceCells({ allNamespaces }: CliContext, text: string): readonly string[] {
  return allNamespaces === true ? [text] : [];
}

/** A suffix for messages that nothing was found. The user may not know which namespace the context has chosen. */
export function inNamespace(namespace: string): string {
  return namespace === 'default' ? '' : ` in namespace ${namespace}`;
}
