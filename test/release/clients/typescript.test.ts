import { execFileSync } from 'node:child_process';
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'vitest';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { root } from '../../kit/project/project.ts';
import { expectWorkingService } from './installed-service.ts';

it('the example works with the packed TypeScript library', async () => {
  const cwd = new Scratch().path;
  const npm = (...args: string[]) => execFileSync('npm', [...args, '--ignore-scripts'], { cwd, encoding: 'utf8' });
  writeFileSync(join(cwd, 'package.json'), '{ "type": "module" }');
  npm('install', '--no-audit', `./${npm('pack', '--silent', root).trim()}`);
  // The example has no type annotations, so it is also JavaScript.
  cpSync(join(root, 'examples/typescript/main.ts'), join(cwd, 'main.js'));
  await expectWorkingService({ command: [process.execPath, 'main.js'], cwd });
}, 300_000);
