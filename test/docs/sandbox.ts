import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TerminalCommand } from './terminal.ts';

const namespaces = ['--mount', '--net', '--pid', '--fork', '--kill-child', '--mount-proc'];
const env = { PATH: `${process.env['PATH']}:/usr/local/bin:/usr/sbin:/sbin`, LC_ALL: 'C' };

export function quoted(word: string): string {
  return `'${word.replaceAll("'", `'\\''`)}'`;
}

/**
 * Lets root install packages and start servers without changing this machine. It has its own mounts and processes, and
 * a network with only the loopback interface, so the ports of the pages are free.
 */
export class Sandbox {
  /** In memory, and seen only from inside. */
  readonly directory = mkdtempSync(join(tmpdir(), 'rollcall-sandbox-'));
  // All its processes end when the input closes, also if this test is killed.
  readonly #first = spawn(
    'unshare',
    [
      ...namespaces,
      'sh',
      '-ec',
      `ip link set lo up; mount -t tmpfs -o mode=755 none ${this.directory}; echo; exec cat`,
    ],
    { env, stdio: ['pipe', 'pipe', 'inherit'] },
  );
  readonly #ended = once(this.#first, 'close');

  static isPossible(): boolean {
    const script = 'ip link set lo up; mount -t tmpfs none /mnt; mount -t overlay -o lowerdir=/etc:/mnt none /mnt';
    return spawnSync('unshare', [...namespaces, 'sh', '-ec', script], { env }).status === 0;
  }

  static async open(): Promise<Sandbox> {
    const sandbox = new Sandbox();
    await Promise.race([once(sandbox.#first.stdout, 'data'), sandbox.#ended]);
    if (sandbox.#first.exitCode !== null) throw new Error('unshare could not make the sandbox');
    return sandbox;
  }

  /**
   * Makes a copy of this machine's files, which keeps its changes in memory. Resolves with its root.
   *
   * @param shared A folder that the copy can read at the same path.
   */
  async addMachine(name: string, shared: string): Promise<string> {
    const root = join(this.directory, name);
    await this.outputOf(`
      mkdir ${root} ${root}.changes ${root}.work
      mount -t overlay -o lowerdir=/,upperdir=${root}.changes,workdir=${root}.work none ${root}
      mount -t proc none ${root}/proc
      mount -t tmpfs none ${root}/run
      mkdir -p ${root}${shared}
      mount --bind -o ro ${shared} ${root}${shared}
      mount -t tmpfs -o mode=755 none ${root}/dev
      cp -a /dev/null /dev/urandom ${root}/dev/`);
    return root;
  }

  /** @param root Of a machine. Without one, the script must write only below `directory`. */
  start(script: string, root = '/'): TerminalCommand {
    const { pid } = this.#first;
    const enter = `nsenter --target ${pid} --mount --net --pid=/proc/${pid}/ns/pid_for_children`;
    const within = root === '/' ? `cd ${this.directory}\n${script}` : script;
    return new TerminalCommand(`exec ${enter} chroot ${root} sh -ec ${quoted(within)}`, '/', {
      ...env,
      HOME: this.directory,
    });
  }

  outputOf(script: string, root?: string): Promise<string> {
    return this.start(script, root).outputAtEnd();
  }

  async close(): Promise<void> {
    this.#first.stdin.end();
    await this.#ended;
    rmdirSync(this.directory);
  }
}
