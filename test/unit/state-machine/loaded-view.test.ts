import { expect, it } from 'vitest';
import { WireWriter } from '../../../src/base/encoding/wire-writer.ts';
import { LoadedView } from '../../../src/core/state-machine/persistence/loaded-view.ts';
import { checkedMetaOf, type InstanceMeta, writeView } from '../../../src/core/state-machine/codecs/view-codec.ts';

const small: InstanceMeta = {
  incarnation: 3,
  createRevision: 2,
  modifyRevision: 5,
  createTimeMs: 0,
  modifyTimeMs: 0,
  leaseId: 0,
  specRevision: 4,
};
const large: InstanceMeta = {
  incarnation: 2 ** 32,
  createRevision: 128,
  modifyRevision: 2 ** 49,
  createTimeMs: 1_800_000_000_000,
  modifyTimeMs: 1_800_000_000_001,
  leaseId: Number.MAX_SAFE_INTEGER,
  specRevision: 0,
};

function viewOf(specBytes: number, meta: InstanceMeta, route?: Uint8Array): Uint8Array {
  const writer = new WireWriter();
  writeView(writer, Buffer.alloc(specBytes, 'x'), meta, undefined, route);
  return writer.finish();
}

/** The result of a check, or its error. */
function outcome(check: () => Pick<InstanceMeta, 'leaseId' | 'modifyRevision'>): string {
  try {
    const { leaseId, modifyRevision } = check();
    return `${leaseId} ${modifyRevision}`;
  } catch (thrown) {
    return String(thrown);
  }
}

it.each([
  ['small numbers', viewOf(1, small)],
  ['an empty spec', viewOf(0, small)],
  ['the largest numbers', viewOf(128, large)],
  ['a route', viewOf(3, large, Uint8Array.of(8, 50))],
])('validation of a view with %s agrees with `checkedMetaOf` after any byte change or truncation', (_, view) => {
  const loaded = new LoadedView();
  const differing: string[] = [];
  const compare = (changed: Uint8Array): void => {
    // The following bytes could complete a truncated view.
    const around = Buffer.concat([Uint8Array.of(0x0a), changed, view.subarray(changed.length), Uint8Array.of(0x38, 1)]);
    const found = outcome(() => {
      loaded.check(around, 1, 1 + changed.length);
      return loaded;
    });
    if (found !== outcome(() => checkedMetaOf(changed))) differing.push(Buffer.from(changed).toString('hex'));
  };
  expect(() => checkedMetaOf(view)).not.toThrow();
  compare(view);
  for (let at = 0; at < view.length; at += 1) {
    compare(view.subarray(0, at));
    for (let byte = 0; byte < 256; byte += 1) compare(view.with(at, byte));
  }
  expect(differing).toEqual([]);
});
