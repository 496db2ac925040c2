import { WireReader } from '../../../base/encoding/wire-reader.ts';
import { hostKey, hostName } from '../../../domain/instances/host.ts';

const endpointsField = 4;
const addressField = 3;
const metadataField = 8;

/** The host of an encoded InstanceSpec. */
export function hostOf(spec: Uint8Array): string {
  let address: string | undefined;
  let named = '';
  for (const reader = new WireReader(spec); reader.next();) {
    if (reader.field === endpointsField && address === undefined) address = stringIn(reader.bytes(), addressField);
    else if (reader.field === metadataField) {
      const entry = reader.bytes();
      if (stringIn(entry, 1) === hostKey) named = stringIn(entry, 2);
    } else reader.skip();
  }
  return hostName(address ?? '', named);
}

/** A string field of an encoded message; '' if it is absent. */
export function stringIn(message: Uint8Array, field: number): string {
  for (const reader = new WireReader(message); reader.next(); reader.skip()) {
    if (reader.field === field) return reader.string();
  }
  return '';
}
