import { describe, expect, it } from 'vitest';
import { parseDemoOptions } from '../../../../scripts/demo/options.ts';

describe('parseShowOptions', () => {
  it('knows its options', () => {
    expect(parseDemoOptions([])).toEqual({ once: false, directory: undefined, help: false });
    expect(parseDemoOptions(['--once', '--directory', 'x'])).toEqual({ once: true, directory: 'x', help: false });
    expect(parseDemoOptions(['-h']).help).toBe(true);
  });

  it.each([
    [['--onze'], "'--onze'"],
    [['once'], "'once'"],
    [['--directory'], '--directory'],
    [['--directory='], '--directory needs'],
  ])('rejects %j', (args, named) => {
    expect(() => parseDemoOptions(args)).toThrow(named);
  });
});
