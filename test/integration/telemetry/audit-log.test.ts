import { copyFile, mkdir, readdir, readFile, rename, stat, truncate, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { auditLimits, type AuditEvent, AuditLog } from '../../../src/server/telemetry/audit-log.ts';
import { firstSeed } from '../../kit/project/effort.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';

const change: AuditEvent = {
  actor: 'cert:operator',
  origin: '127.0.0.1:50000',
  method: 'Deregister',
  outcome: 'OK',
  target: 'default/web/web-1',
  revision: 7,
};
const rejection: AuditEvent = { ...change, outcome: 'PERMISSION_DENIED', revision: undefined, message: 'no right' };
const maxBytes = auditLimits.maxBytesMin;

let file = '';
let clock = new ManualClock();
let failures: string[] = [];
let log: AuditLog;

beforeEach(async () => {
  file = new Scratch().file('audit.log');
  clock = new ManualClock();
  failures = [];
  log = logAt(file);
});
afterEach(() => log.close());

function logAt(path: string): AuditLog {
  return new AuditLog({ file: path, maxBytes, clock, onFailed: ({ message }) => failures.push(message) });
}

async function linesIn(path = file): Promise<Record<string, unknown>[]> {
  await log.flush();
  const text = await readFile(path, 'utf8');
  return text.split('\n').flatMap((line) => (line === '' ? [] : [JSON.parse(line) as Record<string, unknown>]));
}

describe('the audit log', () => {
  it('writes a timestamped line for each change, with only the known fields', async () => {
    log.write({ ...change, token: 'planted-secret' } as AuditEvent);
    log.write({ ...change, revision: 8 });
    const time = '2026-01-01T00:00:00.000Z';
    expect(await linesIn()).toEqual([
      { time, ...change },
      { time, ...change, revision: 8 },
    ]);
  });

  it('spreads a long role over several lines, and omits nothing', async () => {
    const identities = Array.from({ length: 200 }, (_, i) => `jwt:issuer:${'x'.repeat(200)}${i}`);
    log.write({ ...change, rules: ['admin=*'], identities });
    const lines = await linesIn();
    expect(lines.length).toBeGreaterThan(1);
    expect(lines.map(({ revision }) => revision)).toEqual(lines.map(() => 7));
    expect(lines.flatMap((line) => line['rules'] ?? [])).toEqual(['admin=*']);
    expect(lines.flatMap((line) => line['identities'] ?? [])).toEqual(identities);
  });

  it('counts repeated reads of the same secrets', async () => {
    const read = { actor: 'cert:web', origin: '127.0.0.1:50000', method: 'ConfigGet', outcome: 'OK' };
    for (const key of ['a', 'a', 'b', 'a']) log.write({ ...read, secrets: [key] });
    await log.close();
    const lines = (await linesIn()).map(({ count, secrets }) => [secrets, count]);
    expect(lines).toEqual([
      [['a'], undefined],
      [['b'], undefined],
      [['a'], 2],
    ]);
  });

  it('truncates and escapes arbitrary strings, and stays parseable', async () => {
    const points = fc.array(fc.nat(0x10ffff), { maxLength: auditLimits.textUnitsMax });
    const text = points.map((each) => String.fromCodePoint(...each));
    const odd = fc.constantFrom('\n', '\u0085', '\u2028', '\u202e', '\u2066', '\u{e0001}', '\ud800', '"');
    const parts = fc.array(fc.oneof(text, odd), { maxLength: 5 });
    // As many as fit into one file.
    const targets = (await fc.sample(parts, { numRuns: 20, seed: firstSeed })).map((each) => each.join(''));
    for (const target of targets) log.write({ ...change, target });
    await log.flush();
    const lines = (await readFile(file, 'utf8')).trimEnd().split('\n');
    expect(lines).toHaveLength(targets.length);
    for (const [i, target] of targets.entries()) {
      expect(lines[i]).not.toMatch(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Surrogate}]/u);
      const told = (JSON.parse(lines[i] ?? '') as AuditEvent).target ?? '';
      expect(told.length).toBeLessThanOrEqual(auditLimits.textUnitsMax);
      if (target.length <= auditLimits.textUnitsMax) expect(told).toBe(target.replace(/\p{Surrogate}/gu, '\ufffd'));
    }
  });

  it('keeps the last lines in two files of the given size', async () => {
    const count = 2_000;
    for (let revision = 1; revision <= count; revision++) log.write({ ...change, revision });
    const [older, newer] = [await linesIn(`${file}.previous`), await linesIn()];
    expect((await stat(file)).size).toBeLessThanOrEqual(maxBytes);
    expect((await stat(`${file}.previous`)).size).toBeLessThanOrEqual(maxBytes);
    const revisions = [...older, ...newer].map(({ revision }) => revision);
    const begin = count - revisions.length + 1;
    expect(begin).toBeGreaterThan(1);
    expect(revisions).toEqual(Array.from(revisions, (_, i) => begin + i));
  });

  it('appends to a file whose last line was truncated', async () => {
    await writeFile(file, '{"time":');
    log.write(change);
    await log.flush();
    expect(await readFile(file, 'utf8')).toMatch(/^\{"time":\n\{"time":".*\}\n$/);
  });
});

describe('an audit log managed by logrotate', () => {
  const rotations: Readonly<Record<string, (to: string) => Promise<void>>> = {
    create: async (to) => {
      await rename(file, to);
      await writeFile(file, '');
    },
    nocreate: (to) => rename(file, to),
    copytruncate: async (to) => {
      await copyFile(file, to);
      await truncate(file);
    },
  };

  it.each(Object.keys(rotations))('keeps every line with "%s", even beyond its own size limit', async (mode) => {
    const lineBytes = Buffer.byteLength(JSON.stringify({ time: '2026-01-01T00:00:00.000Z', ...change })) + 5;
    // Nearly one file before the rotation, and more than another one after it.
    const count = Math.floor((1.8 * maxBytes) / lineBytes);
    for (let revision = 1; revision <= count; revision++) {
      log.write({ ...change, revision });
      if (revision % 50 === 0) await log.flush();
      if (revision === Math.floor(count / 2)) {
        await log.flush();
        await rotations[mode]?.(`${file}.1`);
      }
    }
    await log.flush();
    const revisions: number[] = [];
    for (const name of await readdir(dirname(file))) {
      for (const line of await linesIn(join(dirname(file), name))) revisions.push(Number(line['revision']));
    }
    expect(revisions.toSorted((a, b) => a - b)).toEqual(Array.from({ length: count }, (_, i) => i + 1));
    expect((await linesIn()).at(-1)).toMatchObject({ revision: count });
  });
});

describe('identical rejections', () => {
  it('produce one line immediately, and one with their count after a minute', async () => {
    for (let i = 0; i < 5; i++) log.write({ ...rejection, origin: `127.0.0.1:${i}` });
    log.write({ ...rejection, target: 'default/web/web-2' });
    expect(await linesIn()).toHaveLength(2);
    clock.advance(60_000);
    expect((await linesIn()).slice(2)).toEqual([
      expect.objectContaining({ time: '2026-01-01T00:01:00.000Z', target: 'default/web/web-1', count: 4 }),
    ]);
    log.write(rejection);
    clock.advance(60_000);
    expect(await linesIn()).toHaveLength(4);
  });

  it('have their pending count written when the log closes', async () => {
    for (let i = 0; i < 3; i++) log.write(rejection);
    await log.close();
    expect((await linesIn()).map(({ count }) => count)).toEqual([undefined, 2]);
  });

  it('of strangers are told apart by address, and displace no others', async () => {
    const failed = { ...rejection, actor: 'anonymous', method: 'Authenticate' };
    for (let i = 0; i < 1_000; i++) log.write({ ...failed, origin: `fd00::${i >> 1}:${i}` });
    log.write({ ...failed, actor: 'cert:operator' });
    const lines = await linesIn();
    expect(lines).toHaveLength(auditLimits.unauthenticatedMax + 1);
    expect([lines[1], lines.at(-1)]).toMatchObject([{ origin: 'fd00::1:2' }, { actor: 'cert:operator' }]);
  });

  it("of agents' probes displace no failed call", async () => {
    const probe = { ...rejection, actor: 'anonymous', method: 'ProbeToken' };
    for (let i = 0; i < 100; i++) log.write({ ...probe, origin: `10.0.0.${i}:1` });
    log.write({ ...probe, method: 'Authenticate' });
    expect((await linesIn()).slice(auditLimits.unauthenticatedMax)).toMatchObject([{ method: 'Authenticate' }]);
  });

  it('share one count once there are too many distinct ones', async () => {
    const { denialsMax } = auditLimits;
    for (let i = 0; i < denialsMax + 10; i++) log.write({ ...rejection, target: `${i}` });
    expect(await linesIn()).toHaveLength(denialsMax);
    clock.advance(60_000);
    const lines = await linesIn();
    expect(lines).toHaveLength(denialsMax + 1);
    expect(lines.at(-1)).toMatchObject({ outcome: 'REFUSED', count: 10 });
    log.write(rejection);
    expect(await linesIn()).toHaveLength(denialsMax + 2);
  });
});

describe('an audit log on a slow or failing disk', () => {
  it('drops lines and records how many', async () => {
    // Nothing reaches the disk within one turn of the event loop.
    const count = 1_000;
    const long = '\u0001'.repeat(auditLimits.textUnitsMax);
    for (let revision = 1; revision <= count; revision++)
      log.write({ ...change, revision, reason: long, message: long });
    const [written, dropped] = (await linesIn()).slice(-2);
    expect(dropped).toMatchObject({ outcome: 'DROPPED', count: count - Number(written?.['revision']) });
    expect(Number(dropped?.['count'])).toBeGreaterThan(0);
    expect(failures).toEqual([]);
  });

  it('reports a failure to open at startup, before the first line', async () => {
    log.open();
    expect(await linesIn()).toEqual([]);
    await log.close();
    log = logAt(join(dirname(file), 'later', 'audit.log'));
    log.open();
    await log.flush();
    expect(failures).toEqual([expect.stringMatching(/^ENOENT/)]);
  });

  it('reports write failures once, and resumes when the disk recovers', async () => {
    const path = join(dirname(file), 'later', 'audit.log');
    log = logAt(path);
    log.write(change);
    await log.flush();
    log.write(change);
    await log.flush();
    expect(failures).toEqual([expect.stringMatching(/^ENOENT/)]);
    await mkdir(dirname(path));
    log.write(change);
    expect(await linesIn(path)).toEqual([
      expect.objectContaining({ outcome: 'OK' }),
      expect.objectContaining({ outcome: 'DROPPED', count: 2 }),
    ]);
  });
});
