import { environmentValue } from '../../base/system-environment.ts';

/**
 * Whether a member or gateway exports spans. Platforms set OpenTelemetry's variables for all their programs, so those
 * that would start or widen the export cause a warning instead.
 *
 * @param endpoint The setting `tracing.endpoint`.
 */
export function isTracingEnabled(endpoint: string, warn: (message: string) => void): boolean {
  if (environmentValue('OTEL_SDK_DISABLED')?.trim().toLowerCase() === 'true') {
    if (endpoint !== '') warn('tracing.endpoint has no effect, because OTEL_SDK_DISABLED is true');
    return false;
  }
  for (const [name, setting] of [
    ['OTEL_EXPORTER_OTLP_ENDPOINT', 'tracing.endpoint'],
    ['OTEL_EXPORTER_OTLP_TRACES_ENDPOINT', 'tracing.endpoint'],
    ['OTEL_TRACES_EXPORTER', 'tracing.endpoint'],
    ['OTEL_TRACES_SAMPLER', 'tracing.samplePercent'],
  ] as const) {
    if (environmentValue(name) !== undefined) warn(`${name} has no effect; use ${setting} in the configuration`);
  }
  return endpoint !== '';
}
