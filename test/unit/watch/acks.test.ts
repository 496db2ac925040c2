import { describe, expect, it } from 'vitest';
import { TestSink } from './follower.ts';
import { Harness, reasonOf, transcript } from './hub-harness.ts';

/** The acknowledged revision of each watch on the service, highest first. */
function acknowledged({ hub }: Harness, service: string, namespace = 'default'): number[] {
  const revisions = [...hub.progressOf(namespace, service)].map(({ acknowledgedRevision }) => acknowledgedRevision);
  return revisions.sort((a, b) => b - a);
}

describe('acknowledgements of a watch', () => {
  it('are accepted up to the last sent revision, and rejected above it', () => {
    const h = new Harness();
    h.fill('api', 3);
    const sink = new TestSink();
    const stream = h.hub.open(sink);
    h.watch(stream);
    stream.ack(1, 3);
    stream.ack(77, 1_000);
    expect(reasonOf(() => stream.ack(1, 4))).toBe('INVALID_FIELD');
    h.driver.register('api', 'new');
    h.turn();
    stream.ack(1, 4);
    expect(acknowledged(h, 'api')).toEqual([4]);
  });

  it('do not go backwards if one arrives late', () => {
    const h = new Harness();
    h.fill('api', 3);
    const sink = new TestSink();
    const stream = h.hub.open(sink);
    h.watch(stream);
    h.driver.register('api', 'new');
    h.turn();
    stream.ack(1, 3);
    stream.ack(1, 2);
    expect(acknowledged(h, 'api')).toEqual([3]);
  });

  it('are rejected for queued or partly sent batches', () => {
    const h = new Harness({ catchUpPartBytesMax: 1_024 });
    h.fill('api', 30);
    const sink = new TestSink();
    sink.credit = 1;
    const stream = h.hub.open(sink);
    h.watch(stream);
    expect(transcript(sink)).toEqual([expect.stringMatching(/^snapshot 0-30 \d+\+$/)]);
    expect(reasonOf(() => stream.ack(1, 30))).toBe('INVALID_FIELD');
    h.read(sink, stream);
    stream.ack(1, 30);
    sink.credit = 0;
    for (let i = 0; i < 2; i++) {
      h.driver.register('api', `more${i}`);
      h.turn();
    }
    // The sink accepted the first batch and then signalled backpressure.
    stream.ack(1, 31);
    expect(reasonOf(() => stream.ack(1, 32))).toBe('INVALID_FIELD');
  });

  it('are reported for every watch on a service, including prefix and namespace watches', () => {
    const h = new Harness();
    h.fill('api', 3);
    const stream = h.hub.open(new TestSink());
    h.watch(stream);
    h.watch(stream, { watchId: 2, service: '' });
    h.watch(stream, { watchId: 3, service: '', servicePrefix: 'ap' });
    h.watch(stream, { watchId: 4, service: 'db' });
    expect(acknowledged(h, 'api')).toEqual([0, 0, 0]);
    for (const watchId of [1, 2, 3]) stream.ack(watchId, 3);
    expect(acknowledged(h, 'api')).toEqual([3, 3, 3]);
    h.fill('api', 2);
    stream.ack(1, 5);
    stream.ack(2, 4);
    expect(acknowledged(h, 'api')).toEqual([5, 4, 3]);
    stream.cancel(3);
    expect(acknowledged(h, 'api')).toEqual([5, 4]);
    expect(acknowledged(h, 'nobody')).toEqual([4]);
    expect(acknowledged(h, 'api', 'other')).toEqual([]);
  });

  it('extend over unrelated changes if the watch is up to date', () => {
    const h = new Harness();
    h.fill('api', 3);
    const sink = new TestSink();
    const stream = h.hub.open(sink);
    h.watch(stream);
    stream.ack(1, 3);
    h.fill('db', 5);
    expect(acknowledged(h, 'api')).toEqual([8]);
    sink.credit = 1;
    h.fill('api', 1);
    h.fill('db', 1);
    expect(acknowledged(h, 'api')).toEqual([3]);
  });

  it('include the resume revision and progress marks', () => {
    const h = new Harness();
    h.fill('api', 3);
    const stream = h.hub.open(new TestSink(), { identity: 'cert:web', origin: '10.0.0.1:999' });
    h.watch(stream, { resumeRevision: 2, progressIntervalMs: 100 });
    expect(acknowledged(h, 'api')).toEqual([2]);
    stream.ack(1, 3);
    h.fill('db', 1);
    h.clock.advance(1_000);
    h.fill('db', 1);
    const opener = { identity: 'cert:web', origin: '10.0.0.1:999' };
    expect([...h.hub.progressOf('default', 'api')]).toEqual([
      { ...opener, acknowledgedRevision: 5, obeysRoutes: false },
    ]);
  });
});
