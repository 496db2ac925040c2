import { rollcall } from '../../gen/rollcall.js';
import { fieldsOf } from '../calls/answers.ts';
import type { ConfigEntry } from './config-types.ts';

/** @internal */
export function fromEntry(entry: rollcall.v1.ConfigEntry.$Properties): ConfigEntry {
  const { consulFlags, held, key, value, withheld, ...facts } = fieldsOf(rollcall.v1.ConfigEntry, entry);
  const text = Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString('utf8');
  return {
    key,
    value,
    text,
    ...facts,
    ...(typeof consulFlags === 'string' ? { consulFlags } : {}),
    ...(typeof held === 'boolean' ? { held } : {}),
    ...(withheld === true ? { withheld } : {}),
  };
}
