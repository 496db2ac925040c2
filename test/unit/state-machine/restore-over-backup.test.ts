import { expect, it } from 'vitest';
import { assert } from '../../../src/base/assert.ts';
import { encodeBatch, encodeCommand } from '../../../src/core/state-machine/codecs/command-codec.ts';
import { encodeResult } from '../../../src/core/state-machine/codecs/result-codec.ts';
import { RestoredState } from '../../../src/core/state-machine/persistence/restored-state.ts';
import type { CommandBody, CommandResult } from '../../../src/core/state-machine/types.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { golden } from '../../kit/project/golden.ts';
import { command, Driver, nameOf, register, reload } from '../../kit/support/state-machine/driver.ts';

const name = nameOf('a', 'web', 'default');
const specAt = (port: number): Uint8Array =>
  rollcall.v1.InstanceSpec.encode({ ...name, endpoints: [{ address: '10.0.0.1', port }] }).finish();

/** Restores a backup whose instance has the incarnation 2. Returns a function that registers it in a new session. */
function restoredCluster(featureLevel: number): (ownIncarnation: number) => CommandResult {
  const driver = new Driver();
  driver.raiseLevel(9);
  for (const port of [1, 2])
    driver.apply(register(name, { spec: specAt(port), lifetime: { kind: 'ttl', ttlMs: 1_000 } }));
  const options = { revision: 1_000, featureLevel, firstLeaseId: 100, revokesTokens: false };
  const restored = new RestoredState(driver.state, options);
  const records = [...driver.flush()].flatMap(([key, value]) => restored.changed({ key, value }) ?? []);
  const contents = new Map([restored.counters(), ...records].map(({ key, value }) => [key, value]));
  const { state } = reload(contents, { index: 1, term: 1, revision: options.revision });
  const apply = (body: CommandBody): CommandResult => {
    const data = encodeBatch({ wallMs: 1, elapsedMs: 0, commands: [encodeCommand(command(body))] });
    const [result] = state.apply({ index: state.position.index + 1, term: 1, data }).results;
    assert(result !== undefined, 'a result');
    return result;
  };
  return (ownIncarnation) => {
    const opened = apply({ kind: 'open-session', ttlMs: 1_000 });
    assert(opened.kind === 'session-opened', 'a session');
    const operations = [{ kind: 'register', name, spec: specAt(3), restore: true, ownIncarnation }] as const;
    return apply({ kind: 'write-session', sessionId: opened.sessionId, attachment: 1, sequence: 1, operations });
  };
}

const superseded = { outcomes: [{ status: 'refused', reason: 'SUPERSEDED' }] };

it('a session replaces an older incarnation from the backup, and no other', () => {
  const registerAgain = restoredCluster(10);
  expect(registerAgain(1)).toMatchObject(superseded);
  const result = registerAgain(5);
  expect(result).toMatchObject({ outcomes: [{ status: 'replaced', incarnation: 1_001 }] });
  golden('restore-over-backup-v10.hex', new Map([['result', encodeResult(result)]]));
  expect(registerAgain(2_000)).toMatchObject(superseded);
});

it('a session cannot replace an incarnation from the backup below feature level 10', () => {
  expect(restoredCluster(9)(5)).toMatchObject(superseded);
});
