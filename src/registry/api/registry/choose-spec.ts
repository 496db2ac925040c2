import { isIPv6 } from 'node:net';
import { invalidField } from '../../../domain/errors.ts';
import { WireWriter } from '../../../base/encoding/wire-writer.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { checkAddress, checkNotEmpty } from '../../../domain/limits/field-checks.ts';
import type { Decoded } from '../decoding/message-table.ts';
import { tables } from '../decoding/request-tables.ts';
import { fieldsOf, messageOf, type WireField } from '../decoding/wire-fields.ts';

type SpecMessage = Decoded<typeof tables.InstanceSpec>;
type EndpointMessage = SpecMessage['values']['endpoints'][number];

const { id: idShape, endpoints: endpointsShape } = tables.InstanceSpec.fields;
const endpointShapes = endpointsShape.table.fields;

/**
 * The spec with defaults for what a registration may leave out: name, protocol and address of its endpoints, and the
 * id. The rest stays as it was sent. Undefined if nothing is left out.
 *
 * @param address Where other machines reach the caller; undefined if the member does not see that.
 * @throws RollcallError INVALID_FIELD for a missing address that the member does not know
 */
export function chosenSpec(
  { values, bytes }: SpecMessage,
  address: string | undefined,
  path: string = 'instance',
): Uint8Array | undefined {
  const { endpoints, id } = values;
  if (id === '') checkNotEmpty(`${path}.endpoints`, endpoints.length, apiLimits.endpointsMax);
  const isWhole = endpoints.every((one) => Object.values(one.values).every((value) => value !== ''));
  const [first] = endpoints;
  if (first === undefined || (isWhole && id !== '')) return undefined;
  const addresses = endpoints.map((endpoint, i) => {
    const field = `${path}.endpoints[${i}].address`;
    const found = endpoint.values.address || knownAddress(field, address);
    // Checked first: in the id, a wrong address would be harder to notice.
    checkAddress(field, found);
    return found;
  });
  const host = addresses[0] ?? '';
  const chosenId = id === '' ? `${isIPv6(host) ? `[${host}]` : host}:${first.values.port}` : id;
  const written = endpoints.map((endpoint, i) => wholeEndpoint(endpoint, addresses[i] ?? ''));
  const others = fieldsOf(bytes).filter(({ number }) => number !== idShape.number && number !== endpointsShape.number);
  return inOrder([...others, textField(idShape.number, chosenId), ...written]);
}

function knownAddress(field: string, address: string | undefined): string {
  if (address !== undefined) return address;
  throw invalidField(field, 'is required: this member cannot see at which address other machines reach the caller');
}

function wholeEndpoint({ values, bytes }: EndpointMessage, address: string): WireField {
  const texts = [
    textField(endpointShapes.name.number, values.name || 'main'),
    textField(endpointShapes.protocol.number, values.protocol || 'tcp'),
    textField(endpointShapes.address.number, address),
  ];
  const others = fieldsOf(bytes).filter(({ number }) => !texts.some((text) => text.number === number));
  const { number } = endpointsShape;
  return { number, bytes: new WireWriter().bytesPresent(number, inOrder([...others, ...texts])).finish() };
}

function textField(number: number, text: string): WireField {
  return { number, bytes: new WireWriter().string(number, text).finish() };
}

/** Sorts by field number, as protobuf libraries do, so that equal content has equal bytes. */
function inOrder(fields: readonly WireField[]): Uint8Array {
  return messageOf(fields.toSorted((a, b) => a.number - b.number));
}
