import { releasedKeyOf } from '../../../domain/settings/special-keys.ts';
import { readSchema, schemaFaults } from '../../../client/config/schema-check.ts';
import { call, RejectedError, NoResponseError } from '../../data/api.ts';
import { bytesOf, type ConfigJson } from '../../data/model.ts';

/** The member was upgraded since the page was opened, and has other files. */
const missingPart = 'cannot be checked: a part of this page is missing; copy the value, and reload the page';

/** Validates a value against its key's schemas, which members do not do. Rejects like `call`. */
export async function checkValue(namespace: string, key: string, value: string): Promise<void> {
  const schemaAt = (schema: string): Promise<Uint8Array | undefined> =>
    readSchema(async () => {
      const { entry } = await call<{ readonly entry?: ConfigJson }>('config/get', { namespace, key: schema });
      return entry && bytesOf(entry);
    });
  let faults: string | undefined;
  try {
    faults = await schemaFaults([{ key, value: new TextEncoder().encode(value) }], schemaAt);
  } catch (error) {
    if (error instanceof RejectedError || error instanceof NoResponseError) throw error;
    faults = missingPart;
  }
  if (faults !== undefined) throw new RejectedError({ status: 400, field: 'value', detail: faults });
}

/** The first syntax error, if the name of the key ends like a JSON or YAML file. */
export async function syntaxErrorOf(key: string, value: string): Promise<string | undefined> {
  const name = releasedKeyOf(key) ?? key;
  if (/\.ya?ml$/i.test(name)) {
    const yaml = await import('yaml').catch(() => undefined);
    if (yaml === undefined) return `The value ${missingPart}`;
    const [error] = yaml.parseAllDocuments(value).flatMap(({ errors }) => errors);
    return error && `Invalid YAML: ${error.message.replace(/:?\n.*/s, '')}`;
  }
  try {
    if (/\.json$/i.test(name)) JSON.parse(value.replace(/^\uFEFF/, ''));
    return undefined;
  } catch (error) {
    return `Invalid JSON: ${(error as Error).message}`;
  }
}
