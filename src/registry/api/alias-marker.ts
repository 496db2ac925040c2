import { rollcall } from '../../gen/rollcall.js';

/** `InstanceSpec.consul` defines an alias check only if it contains this text, which is found without decoding. */
export const aliasMarker = '"alias":';

/** @param bytes An encoded spec, or a message that contains one. */
function mayHaveAlias({ buffer, byteOffset, length }: Uint8Array): boolean {
  return Buffer.from(buffer, byteOffset, length).includes(aliasMarker);
}

export function hasAlias(spec: Uint8Array): boolean {
  return mayHaveAlias(spec) && rollcall.v1.InstanceSpec.decode(spec).consul.includes(aliasMarker);
}
