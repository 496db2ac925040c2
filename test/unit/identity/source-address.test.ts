import { expect, it } from 'vitest';
import { sourcesFor, sourceWarning } from '../../../src/relay/source-address.ts';

const both = ['fe80::1', '10.0.0.5', '10.0.1.5', 'fd00::5'];
const all = (): boolean => true;
const onlyLoopback = (source: string): boolean => source.startsWith('127.');

it.each<[string, string, string[], (source: string) => boolean, string, RegExp | undefined]>([
  ['10.0.1.5', '127.0.0.1', both, all, '10.0.1.5', undefined],
  ['10.0.9.9', '127.0.0.1', [], all, '10.0.9.9', undefined],
  ['fd00::5', '::1', both, all, 'fd00::5', undefined],
  ['127.0.0.1', '::1', both, all, '::1', undefined],
  ['fd00::5', '127.0.0.1', both, all, '10.0.0.5', /rules for that address.*listen on ::1/],
  ['fe80::1', '::1', both, all, 'fd00::5', /rules for that address apply to them$/],
  ['10.0.0.5', '::1', both, all, 'fd00::5', /listen on 127.0.0.1/],
  ['fd00::5', '127.0.0.1', ['fd00::5'], all, '127.0.0.6', /as local callers/],
  ['10.0.0.5', '::1', ['10.0.0.5', 'fe80::1'], all, '::1', /as local callers/],
  ['10.0.0.5', '127.0.0.1', both, onlyLoopback, '127.0.0.6', /as local callers/],
  ['10.0.0.5', '127.0.0.1', both, () => false, '127.0.0.1', /as local callers/],
])(
  'chooses the source for a caller at %s and a program on %s, with %j',
  async (reached, host, own, allows, source, warning) => {
    const sourceOf = await sourcesFor(host, own, async (address) => allows(address));
    expect(sourceOf(reached)).toBe(source);
    expect(sourceWarning(reached, source)).toEqual(warning && expect.stringMatching(warning));
  },
);
