import * as z from 'zod';
import { collectorUrl, percentage, wholeNumber } from './config-fields.ts';

/** The key `tracing`, which members and gateways share. */
export const tracingSchema = z
  .strictObject({
    endpoint: collectorUrl().default(''),
    samplePercent: percentage().default(100),
    callsPerSecondMax: wholeNumber(1, 100_000, 'calls').default(100),
  })
  .prefault({});
