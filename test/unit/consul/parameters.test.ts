import { describe, expect, it } from 'vitest';
import { BadRequest, durationMs, Parameters } from '../../../src/frontends/consul/parameters.ts';

describe("parameters of Consul's interface", () => {
  it.each([
    ['10s', 10_000],
    ['1m30s', 90_000],
    ['120000ms', 120_000],
    ['1.8784732818603516s', 1_878.473_281_860_351_6],
    ['1h', 3_600_000],
    ['0', 0],
    ['10', undefined],
    ['-1s', undefined],
    ['1s ', undefined],
    ['1.s', 1_000],
    ['.5s', 500],
    ['.s', undefined],
  ])('the duration %s has %s ms', (text, ms) => {
    if (ms === undefined) expect(durationMs(text)).toBeUndefined();
    else expect(durationMs(text)).toBeCloseTo(ms);
  });

  it('are read by presence or by value, as clients expect', () => {
    const parameters = new Parameters({ url: '/v1/health/service/a/b%3Ac?stale=&passing&all=false&wait=20m&index=7' });
    expect(parameters.path).toBe('health/service/a/b%3Ac');
    expect([parameters.has('stale'), parameters.flag('passing'), parameters.flag('all')]).toEqual([true, true, false]);
    expect([parameters.index, parameters.waitMs(1, 600_000)]).toEqual([7, 600_000]);
    expect(new Parameters({ url: '/v1/x?wait=0' }).waitMs(300_000, 600_000)).toBe(300_000);
  });

  it('are rejected if their value is invalid', () => {
    const parameters = new Parameters({ url: '/v1/x?passing=maybe&index=-1&wait=long' });
    expect(() => parameters.flag('passing')).toThrow(BadRequest);
    expect(() => parameters.index).toThrow('Invalid index');
    expect(() => parameters.waitMs(1, 2)).toThrow('Invalid wait time');
  });
});
