import * as z from 'zod';
import { missingStates } from '../../domain/routing/callable-set.ts';
import { count, flag, list, part, text } from './json-parts.ts';

export const serviceOutage = part('service-outage', {
  namespace: text('its namespace'),
  service: text('its name'),
  registered: count('registered instances'),
  expired: count('instances lost in a mass expiry, or 0'),
  missing: count('expired instances that `fail-open full` keeps'),
  failing: count('instances that are called although their checks fail'),
  hasDefaultPolicy: flag('its fail-open policy is `checks`'),
});

const missingInstance = part('missing-instance', {
  id: text('its id'),
  address: text('of its first endpoint with a port'),
  port: count('of that endpoint'),
  expiryTimeMs: count('when its lease expired, in Unix ms'),
  state: z.enum([...missingStates, 'unrecognised']).describe('the result of its checks'),
  called: flag('routing answers without a fallback include it'),
});

export const expiryReport = part('expiry-report', {
  expired: count('instances lost in a mass expiry, or 0'),
  missing: count('expired instances that `fail-open full` keeps'),
  instances: list(missingInstance, 'the first 100 missing instances, or the requested one'),
});
