import { readdir, readFile, readlink } from 'node:fs/promises';
import { listeners } from '../../relay/listeners.ts';

/** The TCP ports beyond loopback on which the descendants of this process listen. Empty where Linux does not tell. */
export async function publicPorts(pid: number): Promise<number[]> {
  const sockets = new Set((await Promise.all((await descendantsOf(`${pid}`)).map(socketsOf))).flat());
  const own = (await listeners()).filter(
    ({ inode, scope }) => scope !== 'loopback' && sockets.has(`socket:[${inode}]`),
  );
  return [...new Set(own.map(({ port }) => port))].sort((a, b) => a - b);
}

async function descendantsOf(pid: string): Promise<string[]> {
  const children = (await readFile(`/proc/${pid}/task/${pid}/children`, 'latin1').catch(() => '')).match(/\d+/g) ?? [];
  return [...children, ...(await Promise.all(children.map(descendantsOf))).flat()];
}

async function socketsOf(pid: string): Promise<string[]> {
  const descriptors = await readdir(`/proc/${pid}/fd`).catch(() => []);
  return Promise.all(descriptors.map((each) => readlink(`/proc/${pid}/fd/${each}`).catch(() => '')));
}
