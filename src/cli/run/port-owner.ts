// A check only shows that something responds at a port. Linux also tells whose socket that is.
import { readdir, readFile, readlink } from 'node:fs/promises';
import { listeners } from '../../relay/listeners.ts';

/** The sockets that listen on a port, as /proc names them. Empty on other systems, or if the port is elsewhere. */
export async function socketsAt(port: number): Promise<string[]> {
  return (await listeners()).flatMap((each) => (each.port === port ? `socket:[${each.inode}]` : []));
}

export async function socketsOf(pid: string): Promise<string[]> {
  const descriptors = await readdir(`/proc/${pid}/fd`).catch(() => []);
  return Promise.all(descriptors.map((each) => readlink(`/proc/${pid}/fd/${each}`).catch(() => '')));
}

/**
 * Whether a port is known to belong to another program: its sockets are older than the command, or belong to the
 * command of another `run`. The command need not hold its socket itself, since `docker run` lets a daemon do that.
 *
 * @param older The sockets that responded before the command started.
 * @param environment That of the command.
 */
export async function isForeign(
  port: number,
  older: readonly string[],
  environment: NodeJS.ProcessEnv,
): Promise<boolean> {
  const sockets = (await socketsAt(port)).filter((each) => !older.includes(each));
  if (sockets.length === 0) return older.length > 0;
  const own = ['ROLLCALL_NAMESPACE', 'ROLLCALL_SERVICE', 'ROLLCALL_ID'].map((name) => `${name}=${environment[name]}`);
  const foreign = new Set<string>();
  for (const pid of (await readdir('/proc')).filter((name) => /^\d+$/.test(name))) {
    const variables = (await readFile(`/proc/${pid}/environ`, 'utf8').catch(() => '')).split('\0');
    if (variables.includes('ROLLCALL_RUN=1') && !own.every((each) => variables.includes(each)))
      for (const socket of await socketsOf(pid)) foreign.add(socket);
  }
  return sockets.every((each) => foreign.has(each));
}
