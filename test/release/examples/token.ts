import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';
import { FakeMember, until, v1 } from '../../kit/doubles/fake-member.ts';
import { type Command, ExampleProgram } from './example-program.ts';

/** The example sends the token of either variable with a call and with a stream, and prints it nowhere. */
export async function expectToken(command: Command): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-example-'));
  const file = join(directory, 'token');
  writeFileSync(file, 'of-the-file\n');
  const seen: (string | undefined)[] = [];
  const member = await FakeMember.start({
    admit: (authorization) => {
      seen.push(authorization);
      return undefined;
    },
    unary: () => v1.DiscoverResponse.encode({ header: { revision: 7, member: 'a' } }),
  });
  const start = (name: string, environment: Readonly<Record<string, string>>): ExampleProgram =>
    new ExampleProgram(command, [name, 'shop', '--server', member.address], environment);
  const discovery = start('discover', { ROLLCALL_TOKEN: 'of-the-text' });
  let watch: ExampleProgram | undefined;
  try {
    await discovery.succeeded();
    watch = start('watch', { ROLLCALL_TOKEN: 'of-the-text', ROLLCALL_TOKEN_FILE: file });
    await until(() => seen.length > 1, 'the stream of the example');
    expect(seen.slice(0, 2)).toEqual(['Bearer of-the-text', 'Bearer of-the-file']);
    expect(discovery.transcript + watch.transcript).not.toMatch(/of-the-/);
  } finally {
    await discovery.kill();
    await watch?.kill();
    member.kill();
    rmSync(directory, { recursive: true, force: true });
  }
}
