// Callers that filter may give the instances of one service different work, such as the writes to a primary.
import { WireReader } from '../../base/encoding/wire-reader.ts';
import { groupBy } from '../../base/group-by.ts';
import { stringIn } from '../../core/state-machine/codecs/host-of.ts';
import { specOf } from '../../core/state-machine/codecs/view-codec.ts';

const [tagsField, metadataField] = [7, 8];

export function tagsOf(spec: Uint8Array): string[] {
  const tags = [];
  for (const reader = new WireReader(spec); reader.next();) {
    if (reader.field === tagsField) tags.push(reader.string());
    else reader.skip();
  }
  return tags.sort();
}

export function metadataOf(spec: Uint8Array): Map<string, string> {
  const metadata = new Map<string, string>();
  for (const reader = new WireReader(spec); reader.next();) {
    if (reader.field !== metadataField) reader.skip();
    else {
      const entry = reader.bytes();
      metadata.set(stringIn(entry, 1), stringIn(entry, 2));
    }
  }
  return metadata;
}

/** Groups the instances that have equal tags and metadata, apart from keys in which all of three or more differ. */
export function byRole<Each>(all: readonly Each[], viewOf: (each: Each) => Uint8Array | undefined): Each[][] {
  const described = all.map((each) => {
    const view = viewOf(each);
    const spec = view === undefined ? new Uint8Array() : specOf(view);
    return { each, tags: tagsOf(spec), entries: [...metadataOf(spec)].filter(([key]) => !key.startsWith('rollcall-')) };
  });
  const values = groupBy(
    described.flatMap(({ entries }) => entries),
    ([key]) => key,
  );
  const namesInstance = (entries: readonly (readonly [string, string])[]): boolean =>
    entries.length > 2 && new Set(entries.map(([, value]) => value)).size === entries.length;
  const unique = new Set([...values].flatMap(([key, entries]) => (namesInstance(entries) ? key : [])));
  const groups = groupBy(described, ({ entries, tags }) =>
    JSON.stringify([tags, entries.flatMap((entry) => (unique.has(entry[0]) ? [] : entry.join('='))).sort()]),
  );
  return Array.from(groups.values(), (group) => group.map(({ each }) => each));
}
