import { expect } from 'vitest';
import { waitFor } from '../../kit/processes/process-cluster.ts';
import { onCluster, stepMs } from './example-cluster.ts';
import type { Command, Line } from './example-program.ts';

/**
 * Sends a service, a port and a time to live: the member completes the registration. A repeat with the same request id
 * returns the first answer, from any member.
 */
export function expectSmallestRegistration(command: Command): Promise<void> {
  return onCluster(command, async (cluster, start) => {
    // A new cluster raises its feature level once. A request from before is not known again afterwards.
    await waitFor('every member to be at its highest feature level', stepMs, async () => {
      const statuses = [...(await cluster.statuses()).values()];
      const isRaised = statuses.every((status) => Number(status.featureLevel) === Number(status.featureLevelMax));
      return statuses.length === cluster.members.length && isRaised ? true : undefined;
    });
    const registerOnce = async (requestId: string): Promise<readonly Line[]> => {
      const program = start('register-once', 'shop', '8080', '--ttl', '60', '--request-id', requestId);
      await program.succeeded();
      return program.lines;
    };
    const first = await registerOnce('again-1');
    const instance = { id: '127.0.0.1:8080', endpoints: ['main=tcp://127.0.0.1:8080'] };
    const numbers = { incarnation: expect.any(Number), leaseId: expect.any(Number) };
    expect(first).toMatchObject([{ event: 'registered', ...instance, ...numbers }]);
    expect(await registerOnce('again-1')).toEqual(first);
    // Without the request id it would have been a second registration, as this one is.
    const [second] = await registerOnce('again-2');
    expect(second).toMatchObject(instance);
    expect(second?.['incarnation']).not.toBe(first[0]?.['incarnation']);

    const discovery = start('discover', 'shop');
    await discovery.succeeded();
    expect(discovery.lines).toMatchObject([
      { event: 'instance', ...instance, incarnation: second?.['incarnation'] },
      { event: 'discovered', instances: 1 },
    ]);
  });
}
