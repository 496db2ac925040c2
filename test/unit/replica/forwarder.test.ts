import { describe, expect, it } from 'vitest';
import type { ForwardResponse } from '../../../src/core/replica/forwarding/forward-codec.ts';
import { encodeResponse, encodeRequest } from '../../../src/core/replica/forwarding/forward-codec.ts';
import { Forwarder, lateResponseTicks } from '../../../src/core/replica/forwarding/forwarder.ts';
import type { Forwarded } from '../../../src/core/transport/types.ts';

/** A connection to one boot of a peer. */
class Wire {
  readonly sent: Forwarded[] = [];
  boot = 3;

  readonly forward = (_to: string, boot: number, forwarded: readonly Forwarded[]): boolean => {
    if (boot !== 0 && boot !== this.boot) return false;
    this.sent.push(...forwarded);
    return true;
  };
}

/** A forwarder that only sends requests. */
function asking(): Forwarder {
  return new Forwarder({
    forward: new Wire().forward,
    requestTimeoutTicks: 10,
    onRequest: () => undefined,
    onMalformed: () => undefined,
  });
}

describe('Forwarder', () => {
  it('drops the response to a request from an earlier boot, whose id may be reused', () => {
    const wire = new Wire();
    const responses: ((response: ForwardResponse) => void)[] = [];
    const forwarder = new Forwarder({
      forward: wire.forward,
      requestTimeoutTicks: 10,
      onRequest: (_from, _request, respond) => responses.push(respond),
      onMalformed: () => undefined,
    });
    const body = encodeRequest({ kind: 'hash-query', index: 1 });
    forwarder.receive('b', 3, [{ id: 7, isResponse: false, body }]);
    forwarder.receive('b', 3, [{ id: 8, isResponse: false, body }]);
    responses[0]?.({ kind: 'hash', hash: 'x' });
    wire.boot = 4;
    responses[1]?.({ kind: 'hash', hash: 'y' });
    expect(wire.sent.map(({ id }) => id)).toEqual([7]);
  });

  it('fails requests to the old leader as soon as the leader changes', () => {
    const forwarder = asking();
    const responses: (ForwardResponse | undefined)[] = [];
    const ask = (to: string): boolean =>
      forwarder.request(to, { kind: 'hash-query', index: 1 }, (response) => responses.push(response));
    forwarder.leaderChanged('b');
    ask('b');
    ask('c');
    forwarder.leaderChanged('');
    forwarder.leaderChanged('b');
    expect(responses).toEqual([]);
    forwarder.leaderChanged('c');
    expect(responses).toEqual([undefined]);
    forwarder.receive('b', 3, [{ id: 1, isResponse: true, body: new Uint8Array() }]);
    expect(responses).toEqual([undefined]);
  });

  it('waits briefly for the old leader to answer non-idempotent requests', () => {
    const forwarder = asking();
    const responses: (ForwardResponse | undefined)[] = [];
    forwarder.leaderChanged('b');
    for (let question = 0; question < 2; question++) {
      forwarder.request('b', { kind: 'hash-query', index: 1 }, (response) => responses.push(response), false);
    }
    forwarder.leaderChanged('c');
    const reply: ForwardResponse = { kind: 'hash', hash: 'x' };
    forwarder.receive('b', 3, [{ id: 1, isResponse: true, body: encodeResponse(reply) }]);
    forwarder.tick(lateResponseTicks - 1);
    expect(responses).toEqual([reply]);
    forwarder.tick(lateResponseTicks);
    expect(responses).toEqual([reply, undefined]);
  });

  it('executes a duplicate request once, and resets the ids when the peer restarts', () => {
    const wire = new Wire();
    const asked: number[] = [];
    const forwarder = new Forwarder({
      forward: wire.forward,
      requestTimeoutTicks: 10,
      onRequest: (_from, request) => {
        if (request.kind === 'hash-query') asked.push(request.index);
      },
      onMalformed: () => undefined,
    });
    const ask = (from: string, boot: number, id: number, index: number): void =>
      forwarder.receive(from, boot, [{ id, isResponse: false, body: encodeRequest({ kind: 'hash-query', index }) }]);
    ask('b', 3, 7, 1);
    ask('b', 3, 9, 2);
    ask('b', 3, 7, 1);
    ask('b', 3, 9, 2);
    ask('c', 1, 7, 3);
    expect(asked).toEqual([1, 2, 3]);
    ask('b', 4, 1, 4);
    ask('b', 3, 10, 5);
    ask('b', 4, 2, 6);
    expect(asked).toEqual([1, 2, 3, 4, 6]);
  });

  it('fails all pending requests when it stops, and accepts no more', () => {
    const forwarder = asking();
    const heard: (ForwardResponse | undefined)[] = [];
    for (let i = 0; i < 3; i++)
      forwarder.request('b', { kind: 'hash-query', index: i }, (response) => heard.push(response));
    forwarder.stop();
    expect(heard).toEqual([undefined, undefined, undefined]);
    expect(forwarder.request('b', { kind: 'hash-query', index: 9 }, () => heard.push(undefined))).toBe(false);
    forwarder.tick(100);
    expect(heard).toHaveLength(3);
  });
});
