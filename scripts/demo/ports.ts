import { once } from 'node:events';
import { createServer } from 'node:net';
import type { MemberPlan } from '../../test/kit/cluster/member-plan.ts';

/** A port that a member needs and somebody else listens on. */
export interface TakenPort {
  readonly member: string;
  readonly use: 'clients' | 'peers' | 'http' | 'web';
  readonly port: number;
}

/** Returns the planned ports that are already in use on 127.0.0.1, in plan order. */
export async function takenPorts(plans: readonly MemberPlan[]): Promise<TakenPort[]> {
  const wanted = plans.flatMap(({ id, client, peer, http, web }): TakenPort[] => [
    { member: id, use: 'clients', port: client },
    { member: id, use: 'peers', port: peer },
    { member: id, use: 'http', port: http },
    ...(web === undefined ? [] : [{ member: id, use: 'web', port: web } as const]),
  ]);
  const taken: TakenPort[] = [];
  for (const each of wanted) if (await isTaken(each.port)) taken.push(each);
  return taken;
}

/** Whether somebody listens on a port of 127.0.0.1. */
export async function isTaken(port: number): Promise<boolean> {
  const server = createServer();
  try {
    server.listen(port, '127.0.0.1');
    await once(server, 'listening');
    return false;
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'EADDRINUSE') return true;
    throw error;
  } finally {
    await new Promise((resolve) => server.close(resolve));
  }
}
