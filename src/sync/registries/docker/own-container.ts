import { readFile } from 'node:fs/promises';
import { hostname } from 'node:os';

/** What may be the id of the container in which this process runs, the most reliable first. */
export async function ownContainerIds(): Promise<readonly string[]> {
  return containerIdsIn(await readFile('/proc/self/mountinfo', 'utf8').catch(() => ''), hostname());
}

/** The engine mounts /etc/hostname from a folder with the container's id. The default host name is its short id. */
export function containerIdsIn(mountinfo: string, host: string): readonly string[] {
  const [, mounted] = /\/([0-9a-f]{64})\/(?:userdata\/)?hostname \/etc\/hostname /.exec(mountinfo) ?? [];
  return [...(mounted === undefined ? [] : [mounted]), ...(/^[0-9a-f]{12}$/.test(host) ? [host] : [])];
}
