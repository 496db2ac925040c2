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

export async function descendantsOf(pid: string): Promise<string[]> {
  const children = (await procText(`${pid}/task/${pid}/children`)).match(/\d+/g) ?? [];
  return [...children, ...(await Promise.all(children.map(descendantsOf))).flat()];
}

/** They listen for the containers of a command such as `docker run`. */
const portProxy = /^(?:docker|rootless|conmon|pasta|slirp4netns|com\.docker|vpnkit)/;

/**
 * Whether a port is known to belong to another program. A process is the command's if it descends from this one, or
 * has inherited its environment, as through a build daemon. The processes of other users cannot be read.
 *
 * @param older The sockets that responded before the command started.
 * @param environment That of the command.
 */
export async function isForeign(
  port: number,
  older: readonly string[],
  environment: NodeJS.ProcessEnv,
): Promise<boolean> {
  const sockets = new Set(await socketsAt(port)).difference(new Set(older));
  if (sockets.size === 0) return older.length > 0;
  const held = async (pid: string): Promise<string[]> => (await socketsOf(pid)).filter((each) => sockets.has(each));
  for (const pid of await descendantsOf(`${process.pid}`)) if ((await held(pid)).length > 0) return false;
  const own = ['ROLLCALL_SERVICE', 'ROLLCALL_ID'].map((name) => `${name}=${environment[name]}`);
  const foreign = new Set<string>();
  for (const pid of (await readdir('/proc')).filter((name) => /^\d+$/.test(name))) {
    const its = await held(pid);
    if (its.length === 0) continue;
    const variables = (await procText(`${pid}/environ`)).split('\0');
    if (own.every((each) => variables.includes(each)) || portProxy.test(await procText(`${pid}/comm`))) return false;
    for (const socket of its) foreign.add(socket);
  }
  return foreign.size === sockets.size;
}

function procText(name: string): Promise<string> {
  return readFile(`/proc/${name}`, 'utf8').catch(() => '');
}
