import { expect, it, onTestFinished } from 'vitest';
import { claimPort } from '../../../src/relay/port-claim.ts';
import { freePorts } from '../../kit/fixtures/free-ports.ts';
import { eventually } from '../../kit/fixtures/waiting.ts';

it('keeps a port from other services until the last instance that shares it has ended', async () => {
  const [port = 0] = await freePorts(1);
  const claimByOther = async (): Promise<void> => (await claimPort(port, 'default/web'))();
  const endFirst = await claimPort(port, 'default/tax');
  const endSecond = await claimPort(port, 'default/tax');
  onTestFinished(endSecond);
  await expect(claimByOther()).rejects.toThrow('the relay of "default/tax" already passes');

  endFirst();
  await eventually(() => expect(claimByOther()).rejects.toThrow('"default/tax"'));

  endSecond();
  await claimByOther();
});
