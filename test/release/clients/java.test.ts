// Builds the Java examples outside the checkout, against the packaged artifacts. Needs `make programs` first.
import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, symlinkSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, expect, it } from 'vitest';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { readText, root } from '../../kit/project/project.ts';
import { expectWorkingService } from './installed-service.ts';

const timeout = 400_000;
const quickJvm = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC'];
const { version } = JSON.parse(readText('package.json')) as { version: string };
const directory = new Scratch().path;
const repository = join(directory, 'repository');

async function run(cwd: string, file: string, ...args: string[]): Promise<void> {
  try {
    await promisify(execFile)(file, args, { cwd, timeout, env: { ...process.env, MAVEN_OPTS: quickJvm.join(' ') } });
  } catch (cause) {
    // Maven prints its errors to standard output.
    throw new Error(`${file} failed:\n${(cause as { stdout: string }).stdout}`, { cause });
  }
}

/** Shares a directory of Maven's cache, except for one entry. */
function linkCache(path: string, except: string): void {
  const cache = join(homedir(), '.m2/repository', path);
  mkdirSync(join(repository, path));
  for (const name of readdirSync(cache)) {
    if (name !== except) symlinkSync(join(cache, name), join(repository, path, name));
  }
}

beforeAll(async () => {
  await run(join(root, 'clients/java'), 'make', 'package', `OUT=${directory}`, 'MVN_FLAGS=--offline');
  linkCache('', 'io');
  linkCache('io', 'rollcall');
  await run(directory, 'tar', '-xzf', `rollcall-maven-${version}.tar.gz`, '-C', repository);
}, timeout);

it.each([
  ['java', 'Main', 'java.md'],
  ['spring', 'App', 'spring-boot.md'],
])(
  'examples/%s works with the packaged artifacts, and its guide shows it',
  async (example, main, guide) => {
    const cwd = join(directory, example);
    for (const name of ['pom.xml', 'src']) {
      cpSync(join(root, 'examples', example, name), join(cwd, name), { recursive: true });
    }
    const properties = [`-Dmaven.repo.local=${repository}`, `-Drollcall.version=${version}`];
    await run(cwd, 'mvn', '--quiet', '--batch-mode', '--offline', ...properties, 'package');
    await expectWorkingService({ command: ['java', ...quickJvm, '-jar', 'target/example.jar'], cwd });

    const source = readText(`examples/${example}/src/main/java/example/${main}.java`);
    expect(readText(`docs/guides/${guide}`)).toContain(source.slice(source.indexOf('public class')));
  },
  timeout,
);
