import { expect, it } from 'vitest';
import { ownListeners } from '../../../src/server/listeners/own-listeners.ts';

it('lists every local address for a wildcard listener, plus the advertised addresses', () => {
  const listening = [
    { host: '0.0.0.0', port: 7_400 },
    { host: '10.0.0.7', port: 7_401 },
  ];
  const listeners = ownListeners(listening, ['a.example:7400', '']);
  expect(listeners).toContainEqual({ host: 'a.example', port: 7_400 });
  expect(listeners).toContainEqual({ host: '127.0.0.1', port: 7_400 });
  expect(listeners).toContainEqual({ host: '10.0.0.7', port: 7_401 });
  expect(listeners.some(({ host }) => host === '0.0.0.0')).toBe(false);
});
