import { WireReader } from '../../../base/encoding/wire-reader.ts';
import { stringIn } from '../../../core/state-machine/codecs/host-of.ts';

/** Of InstanceSpec: id, version and tags. Checks are left out, since their headers may be secret. */
const plainFields = new Set([3, 5, 7]);
const endpointsField = 4;
const metadataField = 8;
const localityField = 9;

/** The searchable fields of an encoded InstanceSpec in lowercase, one on each line. */
export function searchTextOf(spec: Uint8Array): string {
  const lines: string[] = [];
  for (const reader = new WireReader(spec); reader.next(); ) {
    if (plainFields.has(reader.field)) lines.push(reader.string());
    else if (reader.field === endpointsField) lines.push(socketText(reader.message()));
    else if (reader.field === metadataField) lines.push(pairText(reader.bytes(), '='));
    else if (reader.field === localityField) lines.push(pairText(reader.bytes(), '\n'));
    else reader.skip();
  }
  return lines.join('\n').toLowerCase();
}

function pairText(message: Uint8Array, separator: string): string {
  return `${stringIn(message, 1)}${separator}${stringIn(message, 2)}`;
}

function socketText(endpoint: WireReader): string {
  let [address, port] = ['', 0];
  while (endpoint.next()) {
    if (endpoint.field === 3) address = endpoint.string();
    else if (endpoint.field === 4) port = endpoint.uint();
    else endpoint.skip();
  }
  return `${address.includes(':') ? `[${address}]` : address}:${port}`;
}
