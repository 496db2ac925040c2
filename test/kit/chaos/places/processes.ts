import { join } from 'node:path';
import { planMembers } from '../../cluster/member-plan.ts';
import { LocalPlace } from './local-place.ts';
import type { Capability, PlaceOptions } from './place.ts';
import { makeDisk, removeDisk } from './small-disks.ts';

/** Members as plain processes on 127.0.0.1: they can be killed, paused and restarted, and need no rights at all. */
export async function makeProcesses(options: PlaceOptions): Promise<LocalPlace> {
  const plans = await planMembers(options.members + options.spares);
  const members = plans.map(({ id, client, peer, http }) => {
    const at = (port: number): string => `127.0.0.1:${port}`;
    return {
      endpoints: {
        id,
        peer: at(peer),
        client: at(client),
        listen: { client: at(client), peer: at(peer), http: at(http) },
        dataDirectory: join(options.directory, id, 'data'),
      },
      httpAddress: at(http),
      ip: '127.0.0.1',
      prefix: [],
    };
  });
  const abilities: Capability[] = options.shim === undefined ? [] : ['shim'];
  const { diskBytes } = options;
  if (diskBytes === undefined) {
    return new LocalPlace('processes', abilities, options, members, () => Promise.resolve());
  }
  const disks = plans.map(({ id }) => join(options.directory, id));
  const close = async (): Promise<void> => {
    for (const disk of disks) await removeDisk(disk);
  };
  try {
    for (const disk of disks) await makeDisk(disk, diskBytes);
  } catch (error) {
    await close();
    throw error;
  }
  return new LocalPlace('processes', [...abilities, 'small-disk'], options, members, close);
}
