import * as z from 'zod';
import { needsQuotes } from '../../daemon/config/config-fields.ts';

const textUnitsMax = 1_024;

/** A string validated by `problemOf`. Errors never echo it, since a URL may contain a password. */
export function checkedText(instead: string, problemOf: (text: string) => string | undefined = () => undefined) {
  const field = z.unknown().transform((value, context): string => {
    const isText = typeof value === 'string' && value !== '' && value.length <= textUnitsMax;
    const problem = isText ? problemOf(value) : notText(value, instead);
    if (isText && problem === undefined) return value;
    context.issues.push({ code: 'custom', message: problem ?? '', input: value });
    return z.NEVER;
  });
  return field.describe('text');
}

function notText(value: unknown, instead: string): string {
  if (typeof value === 'number' || typeof value === 'boolean') return needsQuotes;
  if (value === undefined) return `is missing; ${instead}`;
  return `is ${value === null || value === '' ? 'empty' : `not text of up to ${textUnitsMax} characters`}; ${instead}`;
}
