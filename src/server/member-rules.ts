import { checkSpec } from '../registry/api/registry/parse-spec.ts';
import { RollcallError } from '../domain/errors.ts';

const specPath = 'instance';

/** The first problem for which a member would reject an encoded InstanceSpec, if there is one. */
export function specRejectionOf(spec: Uint8Array): { readonly field: string; readonly text: string } | undefined {
  try {
    checkSpec(spec, specPath);
    return undefined;
  } catch (error) {
    if (!(error instanceof RollcallError)) throw error;
    const { field = specPath, message } = error;
    return { field: field.slice(specPath.length + 1), text: message.replace(`${field}: `, '') };
  }
}
