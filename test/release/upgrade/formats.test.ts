// Other tests compare the encoders with the golden files. This one fails if a format and its file change together.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readText } from '../../kit/project/project.ts';
import { releases } from './releases.ts';

it.each(releases)('the golden files keep every line that $name released', ({ folder }) => {
  // These vectors describe how a caller balances, which nothing stores or sends.
  const files = readdirSync(join(folder, 'test/golden')).filter((file) => file !== 'slow-instance.json');
  expect(files).not.toEqual([]);
  const changed = files.flatMap((file) => {
    const current = new Set(readText(`test/golden/${file}`).split('\n'));
    const released = readFileSync(join(folder, 'test/golden', file), 'utf8').split('\n');
    return released.filter((line) => !current.has(line)).map((line) => `${file}: ${line.slice(0, 80)}`);
  });
  expect(changed).toEqual([]);
});
