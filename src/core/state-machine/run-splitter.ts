import { assert, must } from '../../base/assert.ts';
import { WireReader } from '../../base/encoding/wire-reader.ts';
import { readRevision } from './codecs/history-record.ts';
import { historyKey, instanceKey, parseKey } from './keys.ts';
import { RunReader } from './persistence/record-run.ts';

/** The reverse of `RunJoiner`: turns the runs of a startup cache back into stored records. */
export class RunSplitter {
  #lastKey = '';

  /** Call it in the order of the file. The results share the memory of `value`. */
  *split(key: string, value: Buffer): Iterable<{ readonly key: string; readonly value: Buffer }> {
    if (key !== '') {
      this.#lastKey = key;
      yield { key, value };
      return;
    }
    for (const entry = new RunReader(value); entry.next();) {
      const bytes = value.subarray(entry.start, entry.end);
      const last = parseKey(this.#lastKey);
      if (last.kind === 'history') {
        const revision = readRevision(new WireReader(bytes));
        this.#lastKey = historyKey(revision, revision === last.revision ? last.index + 1 : 0);
        yield { key: this.#lastKey, value: bytes };
      } else {
        assert(last.kind === 'instance', 'a run follows neither an instance nor a change');
        // The first byte is the length of the id, minus one.
        const viewAt = must(bytes[0], 'length of an id') + 2;
        this.#lastKey = instanceKey(last.name.namespace, last.name.service, bytes.toString('latin1', 1, viewAt));
        yield { key: this.#lastKey, value: bytes.subarray(viewAt) };
      }
    }
  }
}
