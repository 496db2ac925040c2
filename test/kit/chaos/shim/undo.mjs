// Simulates a power loss: `node undo.mjs DATA FAULTS`. Each file in FAULTS named after an inode is an undo log of
// unsynced writes (see test/kit/chaos/shim/shim.c).
// Reverts the writes, newest first, and prints their count.
import { closeSync, ftruncateSync, openSync, readdirSync, readFileSync, statSync, unlinkSync, writeSync } from 'node:fs';
import { join } from 'node:path';

const [, , data, faults] = process.argv;
const headBytes = 24;

const files = new Map(
  readdirSync(data, { recursive: true })
    .map((name) => join(data, name))
    .filter((path) => statSync(path).isFile())
    .map((path) => [`${statSync(path).ino}.note`, path]),
);

let undone = 0;
for (const name of readdirSync(faults).filter((file) => file.endsWith('.note'))) {
  const bytes = readFileSync(join(faults, name));
  const notes = [];
  for (let at = 0; at + headBytes <= bytes.length; ) {
    const [offset, length, size] = [0, 8, 16].map((field) => Number(bytes.readBigInt64LE(at + field)));
    notes.push({ offset, size, before: bytes.subarray(at + headBytes, at + headBytes + length) });
    at += headBytes + length;
  }
  unlinkSync(join(faults, name));
  const path = files.get(name);
  // A file that was removed since has nothing to lose.
  if (path === undefined) continue;
  const file = openSync(path, 'r+');
  for (const { offset, size, before } of notes.reverse()) {
    if (before.length > 0) writeSync(file, before, 0, before.length, offset);
    ftruncateSync(file, size);
    undone++;
  }
  closeSync(file);
}
process.stdout.write(`${undone}\n`);
