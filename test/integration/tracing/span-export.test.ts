import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { IncomingCall } from '../../../src/domain/call-span.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { SpanExport, type TracingSettings } from '../../../src/daemon/telemetry/span-export.ts';
import { spanLimits } from '../../../src/daemon/telemetry/span-queue.ts';
import { isTracingEnabled } from '../../../src/daemon/telemetry/tracing-environment.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { Collector } from '../../kit/support/tracing/collector.ts';

const traceId = 'a'.repeat(32);
const sampled = `00-${traceId}-${'b'.repeat(16)}-01`;
const unsampled = sampled.replace(/1$/, '0');

async function open(given: Partial<TracingSettings> = {}) {
  const collector = await Collector.start();
  const clock = new ManualClock();
  const dropped = { rate: 0, queue: 0, collector: 0 };
  const failures: string[] = [];
  const spans = new SpanExport({
    settings: { endpoint: `${collector.url}/v1/traces`, samplePercent: 100, callsPerSecondMax: 100_000, ...given },
    resource: { 'service.name': 'test' },
    clock,
    random: new SeededRandom(1),
    onDropped: (cause, count) => (dropped[cause] += count),
    onFailed: (message) => failures.push(message),
  });
  const begin = (call: Partial<IncomingCall> = {}) =>
    spans.begin({ name: 'call', traceparent: sampled, tracestate: undefined, isKnown: true, ...call });
  const recorded = (count: number, call?: Partial<IncomingCall>): number =>
    Array.from({ length: count }, () => begin(call)).filter((span) => (span?.end(), span?.isRecording)).length;
  return { begin, clock, collector, dropped, failures, recorded, spans };
}

describe('sampling', () => {
  it("follows an authenticated caller's decision, and keeps the headers of unsampled calls", async () => {
    const { begin, recorded } = await open({ samplePercent: 0 });
    expect(recorded(10)).toBe(10);
    expect(begin({ traceparent: unsampled })).toBeUndefined();
    expect(begin({ isStream: true })).toBeUndefined();
    expect(recorded(10, { traceparent: undefined })).toBe(0);
  });

  it('samples anonymous callers at random, and propagates the decision', async () => {
    const { recorded } = await open({ samplePercent: 10 });
    expect(recorded(2_000, { isKnown: false }) / 2_000).toBeCloseTo(0.1, 1);
    const passed = (await open({ samplePercent: 0 })).begin({ isKnown: false, isStream: true })?.headers();
    expect(passed).toEqual({ traceparent: expect.stringMatching(`^00-${traceId}-\\w{16}-00$`) });
  });

  it.each(['', 'x'.repeat(10_000), `00-${'0'.repeat(32)}-${'0'.repeat(16)}-01`, ['a', 'b']])(
    'starts a new trace if traceparent is malformed',
    async (traceparent) => {
      const { begin } = await open();
      expect(begin({ traceparent })?.traceId).toMatch(/^(?!0+$|a+$)[\da-f]{32}$/);
    },
  );

  it('rate-limits anonymous and authenticated callers separately', async () => {
    const { begin, clock, dropped, recorded } = await open({ callsPerSecondMax: 5 });
    expect([recorded(20, { isKnown: false }), recorded(20)]).toEqual([5, 5]);
    expect(dropped.rate).toBe(30);
    // No span: the caller's headers pass unchanged.
    expect([begin({ isKnown: false }), begin({ isKnown: false, isStream: true })]).toEqual([undefined, undefined]);
    clock.advance(1_000);
    expect(recorded(20)).toBe(5);
  });
});

describe('the export', () => {
  it('flushes queued spans in batches on close', async () => {
    const { collector, recorded, spans } = await open();
    recorded(spanLimits.batchMax + 1);
    await spans.close(10_000);
    expect([collector.requests, collector.spans.length]).toEqual([2, spanLimits.batchMax + 1]);
  });

  it('keeps a bounded queue for a collector that hangs', async () => {
    const { clock, collector, dropped, recorded } = await open();
    collector.status = 0;
    recorded(1);
    clock.advance(spanLimits.gatherMs);
    recorded(spanLimits.queuedMax + 7);
    clock.advance(spanLimits.gatherMs);
    await expect.poll(() => collector.requests).toBe(1);
    expect(dropped).toEqual({ rate: 0, queue: 7, collector: 0 });
  });

  it('pauses recording after a collector failure, and reports it once', async () => {
    const { begin, clock, collector, dropped, failures, recorded } = await open();
    collector.status = 400;
    recorded(3);
    clock.advance(spanLimits.gatherMs);
    await expect.poll(() => failures).toEqual([expect.stringContaining('tracing.endpoint')]);
    expect([recorded(10), dropped.collector]).toEqual([0, 13]);
    expect(begin({ isKnown: false })).toBeUndefined();
    collector.status = 200;
    clock.advance(spanLimits.pauseMs);
    recorded(2);
    clock.advance(spanLimits.gatherMs);
    await expect.poll(() => collector.spans).toHaveLength(2);
  });
});

describe("OpenTelemetry's variables", () => {
  it('name the process', async () => {
    onTestFinished(() => void vi.unstubAllEnvs());
    vi.stubEnv('OTEL_SERVICE_NAME', 'edge');
    const { collector, recorded, spans } = await open();
    recorded(1);
    await spans.close(10_000);
    expect(collector.spans).toMatchObject([{ service: 'edge' }]);
  });

  it.each([
    ['OTEL_SDK_DISABLED', 'TRUE', 'http://127.0.0.1:1', false],
    ['OTEL_TRACES_SAMPLER', 'always_on', 'http://127.0.0.1:1', true],
    ['OTEL_EXPORTER_OTLP_ENDPOINT', 'http://127.0.0.1:1', '', false],
  ])('cause a warning if %s disagrees with the configuration', (name, value, endpoint, isEnabled) => {
    onTestFinished(() => void vi.unstubAllEnvs());
    vi.stubEnv(name, value);
    const warnings: string[] = [];
    expect(isTracingEnabled(endpoint, (message) => warnings.push(message))).toBe(isEnabled);
    expect(warnings).toEqual([expect.stringContaining(name)]);
  });
});
