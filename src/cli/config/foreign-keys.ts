import { isUtf8 } from 'node:buffer';
import type { FileProblem } from '../../base/text/file-text.ts';
import { isLockFlags } from '../../domain/settings/key-flags.ts';
import type { Path, YamlDocument } from '../../base/text/yaml-text.ts';
import { bytesOf, flagsOf, isGroup, type PlacedKey } from './key-parts.ts';
import { counted } from '../../base/text/quantities.ts';

// Parses the output of `consul kv export`, Consul's `/v1/kv/?recurse` and `etcdctl get --prefix -w json`. None of these
// can be confused with our own file format.

type Report = (path: Path, text: string) => void;
type Item = Readonly<Record<string, unknown>>;

/** Returns undefined if the document is not a Consul or etcd export. */
export function exportedKeys(document: YamlDocument, report: Report, notes: string[]): PlacedKey[] | undefined {
  const { value } = document;
  if (Array.isArray(value)) {
    const items = value.map(consulItem);
    if (items.length > 0 && items.every((item) => item !== undefined)) {
      return keysOfConsul(document, items, report, notes);
    }
  }
  if (isGroup(value) && isGroup(value['header']) && 'cluster_id' in value['header']) {
    return keysOfEtcd(document, value, report, notes);
  }
  return undefined;
}

interface ConsulItem {
  readonly key: unknown;
  readonly flags: unknown;
  readonly value: unknown;
}

/** Consul's HTTP API capitalizes the field names, and uses null for an empty value. */
function consulItem(item: unknown): ConsulItem | undefined {
  if (!isGroup(item)) return undefined;
  if ('key' in item && 'flags' in item && 'value' in item) {
    return { key: item['key'], flags: item['flags'], value: item['value'] };
  }
  if (!('Key' in item && 'Flags' in item && 'Value' in item)) return undefined;
  return { key: item['Key'], flags: item['Flags'], value: item['Value'] ?? '' };
}

function keysOfConsul(
  document: YamlDocument,
  items: readonly ConsulItem[],
  report: Report,
  notes: string[],
): PlacedKey[] {
  const isLock = ({ flags }: ConsulItem): boolean => isLockFlags(flagsOf(flags) ?? 0);
  // Consul's UI creates folders as empty keys. They are useless here, since they map to no file or variable name.
  const isFolder = ({ key, value }: ConsulItem): boolean => value === '' && String(key).endsWith('/');
  const locks = items.filter(isLock).length;
  const folders = items.filter((item) => !isLock(item) && isFolder(item)).length;
  if (locks > 0) notes.push(`left out ${counted(locks, 'lock')}: processes hold them only in Consul`);
  if (folders > 0) notes.push(`left out ${counted(folders, 'empty folder key')}: keys need no folder here`);
  return items.flatMap((item, i) => {
    if (isLock(item) || isFolder(item)) return [];
    const { key } = item;
    const value = bytesOf(item.value);
    const flags = flagsOf(item.flags);
    if (typeof key !== 'string') report([i], 'has a key that is not a string');
    else if (value === undefined) report([i, 'value'], `of ${key} is not base64`);
    else if (flags === undefined) report([i, 'flags'], `of ${key} must be a whole number below 2^64`);
    else return [{ key, value, flags, problem: (text: string): FileProblem => document.problem([i, 'key'], text) }];
    return [];
  });
}

function keysOfEtcd(document: YamlDocument, response: Item, report: Report, notes: string[]): PlacedKey[] {
  const items = Array.isArray(response['kvs']) ? response['kvs'].filter(isGroup) : [];
  if (response['more'] === 'true') report(['more'], 'says that keys are missing; export without --limit');
  // etcd omits empty fields.
  if (items.length > 0 && items.every(({ value }) => value === undefined)) {
    report(['kvs'], 'has no values; export without --keys-only');
  }
  const leased = items.filter(({ lease }) => lease !== undefined).length;
  if (leased > 0) notes.push(`${counted(leased, 'key')} had a lease in etcd; here they stay until they are deleted`);
  return items.flatMap((item, i) => {
    const path = ['kvs', i, 'key'];
    const name = bytesOf(item['key']);
    const value = bytesOf(item['value'] ?? '');
    if (name === undefined || !isUtf8(name)) report(path, 'is not base64-encoded text');
    else if (value === undefined) report(['kvs', i, 'value'], `of ${Buffer.from(name).toString()} is not base64`);
    else {
      const key = Buffer.from(name).toString();
      return [{ key, value, problem: (text: string): FileProblem => document.problem(path, text) }];
    }
    return [];
  });
}
