import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, onTestFinished } from 'vitest';
import { RollcallClient } from '../../../../src/client/client.ts';
import { Scratch } from '../../../kit/fixtures/scratch.ts';
import { startDev } from '../../../kit/support/cli/rollcall-process.ts';
import type { CliResult } from '../../../kit/fixtures/run-cli.ts';
import { cliWith } from '../steady-cli.ts';

/** A member for one test file, on which anonymous callers are administrators. */
export class ApplyMember {
  readonly scratch = new Scratch();
  client!: RollcallClient;
  address = '';

  constructor() {
    let dev: Awaited<ReturnType<typeof startDev>>;
    beforeAll(async () => {
      dev = await startDev();
      this.address = dev.address;
      this.client = new RollcallClient({ servers: dev.address });
    });
    afterAll(async () => {
      this.client.close();
      await dev.process.kill();
      this.scratch.remove();
    });
  }

  /** @param line Arguments without spaces of their own. */
  run(line: string, stdin = ''): Promise<CliResult> {
    return cliWith(stdin, ...line.trim().split(/ +/), '--server', this.address);
  }

  /** Like `run`, for a command that must succeed. */
  async must(line: string, stdin = ''): Promise<CliResult> {
    const result = await this.run(line, stdin);
    if (result.exitCode !== 0)
      throw new Error(`${line} exited with ${result.exitCode}\n${result.stdout}${result.stderr}`);
    return result;
  }

  apply(text: string, flags = ''): Promise<CliResult> {
    return this.run(`apply -f - ${flags}`, text);
  }

  async valueOf(namespace: string, key: string): Promise<string | undefined> {
    return (await this.client.config.get(key, { namespace })).entry?.text;
  }

  async revision(): Promise<number> {
    // `apply` can return before its lock is released. This write waits for that, and makes no revision itself.
    await this.client.grantLease({ ttlMs: 10_000 });
    return (await this.client.listServices()).header.revision;
  }

  /** For an instance with a check, whose result would otherwise raise the revision during a later test. */
  removeAfterTest(namespace: string, service: string, id: string): void {
    onTestFinished(async () => void (await this.client.deregister({ namespace, service, id })));
  }

  /** Creates a token, and resolves with the option that uses it. */
  async token(name: string): Promise<string> {
    writeFileSync(this.scratch.file(name), (await this.client.access.createToken({ name })).token);
    return `--token-file ${this.scratch.file(name)}`;
  }
}
