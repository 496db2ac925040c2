import { assert, must } from '../../../../src/base/assert.ts';
import type { RecordPacker } from '../../../../src/core/state-machine/interfaces.ts';
import { RegistryState } from '../../../../src/core/state-machine/registry-state.ts';
import { RunJoiner } from '../../../../src/core/state-machine/persistence/run-joiner.ts';
import type { StateMachineLimits } from '../../../../src/core/state-machine/types.ts';
import { BlockPacker, unpackRecords } from '../../../../src/core/storage/state/cache-blocks.ts';

type Contents = ReadonlyMap<string, Uint8Array>;

/** Packs stored records as the startup cache does. */
export function joined(contents: Contents, prefix: string = ''): Buffer {
  return packed((packer) => {
    const joiner = new RunJoiner(packer);
    for (const key of [...contents.keys()].toSorted()) {
      if (key.startsWith(prefix)) joiner.add(key, must(contents.get(key), key));
    }
    joiner.finish();
  });
}

/** Loads a state again as after a clean stop. Its memory must give the same runs as its stored records. */
export function reloadFromCache(from: RegistryState, contents: Contents, limits: StateMachineLimits): RegistryState {
  for (const range of from.heldRanges()) {
    const held = packed((packer) => [...range.pack(packer)]);
    assert(held.equals(joined(contents, range.prefix)), `runs of ${range.prefix} differ`);
  }
  const state = new RegistryState(limits);
  const records = joined(contents);
  state.beginLoad(from.position, from.stateHash());
  unpackRecords(records, state.addPacked.bind(state));
  // The caller may reuse this memory.
  records.fill(0);
  state.finishLoad();
  return state;
}

const blocks = new BlockPacker();

function packed(fill: (packer: RecordPacker) => unknown): Buffer {
  const parts: Buffer[] = [];
  fill({
    add: (key, value) => {
      blocks.add(key, value);
      parts.push(Buffer.from(blocks.takeRecords()));
      return false;
    },
  });
  return Buffer.concat(parts);
}
