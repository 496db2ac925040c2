import { type DescField, type DescMessage, ScalarType } from '@bufbuild/protobuf';
import { type ApiTypes, messageNamed } from './api-types.ts';
import { type EventPath, eventPaths } from './event-paths.ts';

type Schema = Readonly<Record<string, unknown>>;

const problem = {
  type: 'object',
  properties: {
    title: { type: 'string' },
    status: { type: 'integer' },
    detail: { type: 'string', description: 'Human-readable description of the error.' },
    reason: { type: 'string', description: 'Machine-readable error reason.' },
    field: { type: 'string', description: 'The invalid field.' },
    retryAfterMs: { type: 'integer' },
  },
};
const wide = new Set([ScalarType.INT64, ScalarType.UINT64, ScalarType.FIXED64, ScalarType.SINT64, ScalarType.SFIXED64]);

/** The JSON interface as an OpenAPI 3.1 document. */
export function openApiOf(types: ApiTypes): string {
  const schemas: Record<string, Schema> = { Problem: problem };
  const paths: Record<string, object> = {};
  for (const { isRead, method, name, path } of types.methods.values()) {
    const response = content('The response.', 'application/json', referenceTo(method.output, schemas));
    const common = { tags: [method.parent.name], responses: { 200: response, default: rejection } };
    const schema = referenceTo(method.input, schemas);
    const requestBody = { required: true, content: { 'application/json': { schema } } };
    const post = { ...common, operationId: name, requestBody };
    const get = { ...common, operationId: `${name}ByQuery`, parameters: parametersOf(method.input, schemas) };
    paths[path] = isRead ? { get, post } : { post };
  }
  for (const each of eventPaths) paths[each.path] = { get: streamOf(each, types, schemas) };
  const securitySchemes = { token: { type: 'http', scheme: 'bearer' } };
  const document = {
    openapi: '3.1.0',
    info: { title: 'Rollcall', version: 'v1' },
    security: [{}, { token: [] }],
    paths,
    components: { schemas, securitySchemes },
  };
  return `${JSON.stringify(document, undefined, 1)}\n`;
}

/** Schema of the events that ServiceEvents sends. */
const servicesEvent: Schema = {
  type: 'object',
  properties: {
    revision: { type: 'string', format: 'int64' },
    services: {
      type: 'array',
      items: {
        type: 'object',
        properties: {
          namespace: { type: 'string' },
          service: { type: 'string' },
          registered: { type: 'integer' },
          callable: { type: 'integer' },
          degraded: { type: 'boolean' },
        },
      },
    },
    removed: { type: 'array', items: { type: 'string' } },
  },
};

const rejection = content('The call was rejected.', 'application/problem+json', {
  $ref: '#/components/schemas/Problem',
});

/** The response schema describes the data of one event. */
function streamOf(
  { event, opens, request, resumes = false, tag, text }: EventPath,
  types: ApiTypes,
  schemas: Record<string, Schema>,
): object {
  const data = event === undefined ? servicesEvent : referenceTo(messageNamed(event, types), schemas);
  const fields = request === undefined ? [] : parametersOf(messageNamed(request, types), schemas);
  const lastId = { name: 'Last-Event-ID', in: 'header', schema: { type: 'string' } };
  return {
    tags: [tag],
    operationId: opens,
    summary: text,
    // An event stream has a single watch, which needs no id.
    parameters: [...fields.filter(({ name }) => name !== 'watchId'), ...(resumes ? [lastId] : [])],
    responses: { 200: content('Server-sent events.', 'text/event-stream', data), default: rejection },
  };
}

function content(description: string, type: string, schema: Schema): object {
  return { description, content: { [type]: { schema } } };
}

/** Only plain fields: others need a body. */
function parametersOf(message: DescMessage, schemas: Record<string, Schema>): readonly { readonly name: string }[] {
  return message.fields
    .filter(({ fieldKind }) => fieldKind === 'scalar' || fieldKind === 'enum')
    .map((field) => ({ name: field.jsonName, in: 'query', schema: schemaOf(field, schemas) }));
}

function referenceTo(message: DescMessage, schemas: Record<string, Schema>): Schema {
  const name = message.typeName.replace(/^.*\./, '');
  if (schemas[name] === undefined) {
    // Register the name first, since a message may be recursive.
    schemas[name] = {};
    const properties = Object.fromEntries(message.fields.map((field) => [field.jsonName, schemaOf(field, schemas)]));
    schemas[name] = { type: 'object', properties };
  }
  return { $ref: `#/components/schemas/${name}` };
}

function schemaOf(field: DescField, schemas: Record<string, Schema>): Schema {
  if (field.fieldKind === 'list') {
    const items =
      field.listKind === 'message'
        ? referenceTo(field.message, schemas)
        : field.listKind === 'enum'
          ? { type: 'string' }
          : scalarSchema(field.scalar);
    return { type: 'array', items };
  }
  if (field.fieldKind === 'map') return { type: 'object', additionalProperties: { type: 'string' } };
  if (field.fieldKind === 'message') return referenceTo(field.message, schemas);
  if (field.fieldKind === 'enum') return { type: 'string', enum: field.enum.values.map(({ name }) => name) };
  return scalarSchema(field.scalar);
}

/** Follows the protobuf JSON mapping, in which 64-bit integers are strings. */
function scalarSchema(scalar: ScalarType): Schema {
  if (scalar === ScalarType.BOOL) return { type: 'boolean' };
  if (scalar === ScalarType.STRING) return { type: 'string' };
  if (scalar === ScalarType.BYTES) return { type: 'string', format: 'byte' };
  return wide.has(scalar) ? { type: 'string', format: 'int64' } : { type: 'integer' };
}
