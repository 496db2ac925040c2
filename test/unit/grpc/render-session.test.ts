import { describe, expect, it } from 'vitest';
import type { SessionResponse, SessionResult } from '../../../src/registry/api/types.ts';
import { RollcallError } from '../../../src/domain/errors.ts';
import { encodeRpcStatus } from '../../../src/domain/rpc-status.ts';
import { google, rollcall } from '../../../src/gen/rollcall.js';
import { renderSessionResponse } from '../../../src/frontends/grpc/render-session.ts';
import { sentFields } from '../../kit/doubles/sent-fields.ts';

const { v1 } = rollcall;
const header = { revision: 9, member: 'a', clusterId: 'c1', consistency: 'linearizable', ageMs: 0 } as const;
const name = { namespace: 'default', service: 'cart', id: 'i' };

function shown(response: SessionResponse): object {
  return sentFields(v1.SessionResponse.decode(Uint8Array.from(renderSessionResponse(response))));
}

describe('a session response', () => {
  it('describes the opened session', () => {
    const opened = { kind: 'opened', header, sessionId: 2 ** 41, ttlMs: 5_000, lastSequence: 3, instances: 4 } as const;
    expect(shown({ ...opened, moreLost: true })).toEqual({
      opened: {
        header: { revision: 9, member: 'a', clusterId: 'c1' },
        sessionId: 2 ** 41,
        ttlMs: 5_000,
        lastSequence: 3,
        instances: 4,
        moreLost: true,
      },
    });
    expect(shown({ ...opened, lastSequence: 0, instances: 0, moreLost: false })).toEqual({
      opened: { header: { revision: 9, member: 'a', clusterId: 'c1' }, sessionId: 2 ** 41, ttlMs: 5_000 },
    });
  });

  it('has one result per operation, for every status', () => {
    const statuses = ['registered', 'replaced', 'updated', 'unchanged', 'deregistered', 'absent'] as const;
    const results: SessionResult[] = statuses.map((status, i) => ({ status, incarnation: i, reason: '', message: '' }));
    results.push({ status: 'refused', incarnation: 7, reason: 'SUPERSEDED', message: 'why' });
    const errorStatus = encodeRpcStatus(new RollcallError('SUPERSEDED', 'why'), 'why');
    expect(google.rpc.Status.decode(errorStatus)).toMatchObject({ code: 9, message: 'why' });
    expect(shown({ kind: 'written', header, sequence: 5, results })).toEqual({
      written: {
        header: { revision: 9, member: 'a', clusterId: 'c1' },
        sequence: 5,
        results: [
          { status: v1.SessionResultStatus.SESSION_RESULT_STATUS_REGISTERED },
          { status: v1.SessionResultStatus.SESSION_RESULT_STATUS_REPLACED, incarnation: 1 },
          { status: v1.SessionResultStatus.SESSION_RESULT_STATUS_UPDATED, incarnation: 2 },
          { status: v1.SessionResultStatus.SESSION_RESULT_STATUS_UNCHANGED, incarnation: 3 },
          { status: v1.SessionResultStatus.SESSION_RESULT_STATUS_DEREGISTERED, incarnation: 4 },
          { status: v1.SessionResultStatus.SESSION_RESULT_STATUS_ABSENT, incarnation: 5 },
          {
            status: v1.SessionResultStatus.SESSION_RESULT_STATUS_REFUSED,
            incarnation: 7,
            errorReason: 'SUPERSEDED',
            errorMessage: 'why',
            errorStatus,
          },
        ],
      },
    });
  });

  it('echoes the ping id, including 0', () => {
    expect(shown({ kind: 'pong', pingId: 8, renewed: true })).toEqual({ pong: { pingId: 8, renewed: true } });
    expect(shown({ kind: 'pong', pingId: 0, renewed: false })).toEqual({ pong: {} });
  });

  it('says that the member is about to stop', () => {
    expect(shown({ kind: 'going' })).toEqual({ going: {} });
  });

  it('identifies a lost instance, the cause and the superseding incarnation', () => {
    expect(shown({ kind: 'lost', lost: { name, cause: 'superseded', incarnation: 12 } })).toEqual({
      lost: { key: name, cause: v1.SessionLostCause.SESSION_LOST_CAUSE_SUPERSEDED, incarnation: 12 },
    });
    expect(shown({ kind: 'lost', lost: { name, cause: 'deregistered', incarnation: 0 } })).toEqual({
      lost: { key: name, cause: v1.SessionLostCause.SESSION_LOST_CAUSE_DEREGISTERED },
    });
  });
});
