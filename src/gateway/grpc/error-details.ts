import { fromJson, type JsonObject } from '@bufbuild/protobuf';
import { file_google_protobuf_duration, FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt';
import { typesIn } from '../../daemon/http/descriptors.ts';

/** A string field's name, or a name and a type. The suffix `[]` marks a repeated field. */
type Field = string | readonly [name: string, type: string];

/** Fields are numbered in the given order. */
function message(name: string, fields: readonly Field[], nestedType: readonly JsonObject[] = []): JsonObject {
  const field = fields.map((each, i): JsonObject => {
    const [label, typeName] = typeof each === 'string' ? [each] : each;
    return {
      name: label.replace('[]', ''),
      number: i + 1,
      label: label.endsWith('[]') ? 'LABEL_REPEATED' : 'LABEL_OPTIONAL',
      ...(typeName === undefined ? { type: 'TYPE_STRING' } : { type: 'TYPE_MESSAGE', typeName }),
    };
  });
  return { name, field, nestedType: [...nestedType] };
}

const file = fromJson(FileDescriptorProtoSchema, {
  name: 'google/rpc/error_details.proto',
  package: 'google.rpc',
  syntax: 'proto3',
  messageType: [
    message(
      'ErrorInfo',
      ['reason', 'domain', ['metadata[]', 'MetadataEntry']],
      [{ ...message('MetadataEntry', ['key', 'value']), options: { mapEntry: true } }],
    ),
    message('RetryInfo', [['retry_delay', '.google.protobuf.Duration']]),
    message('DebugInfo', ['stack_entries[]', 'detail']),
    message('QuotaFailure', [['violations[]', 'Violation']], [message('Violation', ['subject', 'description'])]),
    message(
      'PreconditionFailure',
      [['violations[]', 'Violation']],
      [message('Violation', ['type', 'subject', 'description'])],
    ),
    message(
      'BadRequest',
      [['field_violations[]', 'FieldViolation']],
      [message('FieldViolation', ['field', 'description', 'reason'])],
    ),
    message('RequestInfo', ['request_id', 'serving_data']),
    message('ResourceInfo', ['resource_type', 'resource_name', 'owner', 'description']),
    message('Help', [['links[]', 'Link']], [message('Link', ['description', 'url'])]),
    message('LocalizedMessage', ['locale', 'message']),
  ],
});

/** The standard google.rpc error details, which servers rarely expose through reflection. */
export const errorDetails = typesIn([file, file_google_protobuf_duration.proto]);
