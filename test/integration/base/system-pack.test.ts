import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { Pack, packOf, writePackOffset } from '../../../src/base/system-pack.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';

const contents = { 'dist/a.cjs': 'first', empty: '', 'proto/ä.proto': 'last' };
const packed = packOf(Object.entries(contents).map(([name, text]) => [name, Buffer.from(text)]));
const before = Buffer.from('what Node.js consists of');

describe('the pack of an executable', () => {
  let folder: string;
  let file: string;
  let mapped: Buffer;
  let pack: Pack;
  const all = (): unknown => Object.fromEntries(pack.names.map((name) => [name, String(pack.read(name))]));

  beforeEach(() => {
    folder = new Scratch().path;
    file = join(folder, 'rollcall');
    writeFileSync(file, Buffer.concat([before, packed]));
    writePackOffset(file, packed);
    mapped = readFileSync(file).subarray(before.length);
    pack = new Pack(mapped, file);
  });

  it('is read from the file, not from its mapped pages', () => {
    mapped.fill('?', mapped.length - 'firstlast'.length);
    expect(all()).toEqual(contents);
  });

  it.each([
    ['is missing', () => rmSync(file)],
    ['is cut', () => writeFileSync(file, readFileSync(file).subarray(0, -1))],
    ['has the pack at another place', () => writeFileSync(file, Buffer.concat([before, readFileSync(file)]))],
  ])('is read from its mapped pages if the file %s', (_name, change) => {
    change();
    expect(all()).toEqual(contents);
  });

  it('reports a missing file by name', () => {
    expect(() => pack.read('dist')).toThrow('the executable has no file dist');
  });
});
