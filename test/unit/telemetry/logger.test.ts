import { describe, expect, it } from 'vitest';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import type { LogDestination } from '../../../src/daemon/telemetry/log-destination.ts';
import type { LogOptions } from '../../../src/daemon/telemetry/logger.ts';
import { openLog } from '../../../src/daemon/telemetry/logger.ts';
import { LogThrottle } from '../../../src/server/telemetry/log-throttle.ts';

class Lines implements LogDestination {
  readonly lines: string[] = [];
  readonly droppedLines = 7;

  write(line: string): void {
    this.lines.push(line);
  }

  async close(): Promise<void> {
    this.lines.push('closed');
  }
}

function logInto(destination: Lines, options: Partial<LogOptions> = {}): ReturnType<typeof openLog> {
  return openLog({ level: 'info', format: 'json', memberId: 'a', clock: new ManualClock(), destination, ...options });
}

describe('openLog', () => {
  it('writes one JSON object per line with time, level, member and message', () => {
    const destination = new Lines();
    const log = logInto(destination);
    log.logger.info({ term: 3 }, 'leads');
    log.logger.debug('not at this level');
    expect(destination.lines).toHaveLength(1);
    expect(destination.lines[0]).toMatch(/\}\n$/);
    const line = JSON.parse(destination.lines[0] ?? '') as Record<string, unknown>;
    expect(line).toEqual({ level: 'info', time: expect.any(String), member: 'a', term: 3, msg: 'leads' });
    expect(new Date(String(line['time'])).toISOString()).toBe(line['time']);
    expect(log.droppedLines()).toBe(7);
  });

  it('redacts client data and credentials', () => {
    const destination = new Lines();
    const { logger } = logInto(destination, { level: 'debug' });
    const canary = 'canary-4711';
    logger.info({ metadata: { key: canary }, instance: { metadata: canary, spec: canary, tags: [canary] } }, 'a');
    logger.debug({ request: { token: canary, authorization: canary } }, 'b');
    expect(destination.lines).toHaveLength(2);
    expect(destination.lines.join('')).not.toContain(canary);
  });

  it('supports the pretty format', () => {
    const destination = new Lines();
    logInto(destination, { format: 'pretty' }).logger.warn({ peer: 'b' }, 'cannot reach a peer');
    expect(destination.lines).toHaveLength(1);
    expect(destination.lines[0]).toMatch(/^\[\d\d:\d\d:\d\d\.\d{3}\] WARN.*a: cannot reach a peer.*"peer":"b"/);
  });

  it('prints the caller after the message in the pretty format', () => {
    const destination = new Lines();
    logInto(destination, { format: 'pretty' }).logger.info({ caller: 'shop' }, 'call');
    expect(destination.lines[0]).toMatch(/a: call.*"from":"shop"/);
    expect(destination.lines[0]).not.toContain('<shop>');
  });

  it.each(['json', 'pretty'] as const)('escapes terminal control characters in the %s format', (format) => {
    const destination = new Lines();
    const { logger } = logInto(destination, { format });
    const text = 'a\u001b[31m\u007f\u009b31m\u202eb';
    logger.warn({ reason: text, err: new Error(text) }, `${text}\nforged`);
    const [line = ''] = destination.lines;
    expect(line.replaceAll('\n', '')).not.toMatch(/[\p{Cc}\p{Cf}]/u);
    if (format === 'json') expect(JSON.parse(line)).toMatchObject({ reason: text, msg: `${text}\nforged` });
    // Every line but the first belongs to the error, which keeps its stack.
    else expect(line).toMatch(/^\[.+ a: a\ufffd\[31m\ufffd{2}31m\ufffdb\ufffdforged .+\n(?: {4}.*\n)+$/);
  });

  it('closes its destination', async () => {
    const destination = new Lines();
    await logInto(destination).close(100);
    expect(destination.lines).toEqual(['closed']);
  });
});

describe('RateGate', () => {
  it('allows one line per kind and interval, and counts suppressed lines', () => {
    const clock = new ManualClock();
    const gate = new LogThrottle(clock, 100);
    expect(gate.pass('a')).toBe(0);
    expect(gate.pass('a')).toBeUndefined();
    expect(gate.pass('b')).toBe(0);
    expect(gate.pass('a')).toBeUndefined();
    clock.advance(99);
    expect(gate.pass('a')).toBeUndefined();
    clock.advance(1);
    expect(gate.pass('a')).toBe(3);
    clock.advance(100);
    expect(gate.pass('a')).toBe(0);
  });
});
