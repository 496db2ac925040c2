import { guardedName } from '../../src/registry/auth/permissions.ts';
import { assert } from '../../src/base/assert.ts';
import type { Interface, MethodText } from './docs-api/interface.ts';

/** Generates the member's description of each method. */
export function serviceDescriptors({ services }: Interface): string {
  const all = services.flatMap(({ methods }) => methods);
  const names = all.map(({ path }) => guardedName(path));
  const bidi = all.filter((method) => method.requestStream).map(({ path }) => `'${guardedName(path)}'`);
  const duplicates = names.filter((name, index) => names.indexOf(name) !== index);
  assert(duplicates.length === 0, `${duplicates.join(', ')}: method names must be unique across services`);
  return `import * as responses from './responses.ts';

/** The name of a method in permissions, metrics and the audit log. */
export type GuardedMethod =${names.map((name) => `\n  | '${name}'`).join('')};

export type BidiMethod = ${bidi.join(' | ')};

export const services = {
${services.map(({ name, methods }) => `  ${name}: {\n${methods.map(descriptor).join('')}  },\n`).join('')}} as const;
`;
}

function descriptor({ name, path, request, requestStream, response, responseStream }: MethodText): string {
  assert(responseStream || !requestStream, `${name}: client streaming is not supported`);
  const shape = requestStream
    ? "'bidi'"
    : `'${responseStream ? 'server-stream' : 'unary'}', write: responses.write${response}`;
  return `    ${name.split('.')[1]}: { name: '${guardedName(path)}', path: '${path}', request: '${request}', shape: ${shape} },\n`;
}

/** Generates the client's paths. This module imports nothing, which keeps member code out of client bundles. */
export function methodPaths({ services }: Interface): string {
  const lines = services
    .flatMap(({ methods }) => methods)
    .map(({ name, path, request, response }) => {
      const stem = request.replace(/Request$/, '');
      assert(stem !== request && response === `${stem}Response`, `${name}: name its messages XRequest and XResponse`);
      return `  ${stem.charAt(0).toLowerCase()}${stem.slice(1)}: '${path}',\n`;
    });
  return `
/** The path of each method, keyed by the name of its messages: \`getConfig\` sends a GetConfigRequest. */
export const methods = {
${lines.join('')}} as const;

export type MethodName = keyof typeof methods;
`;
}
