import { readSchema, schemaFaults } from '../client/config/schema-check.ts';
import { call, RejectedError, NoResponseError } from './api.ts';
import { bytesOf, type ConfigJson } from './model.ts';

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
    // The member was upgraded since the page was opened, and has other files.
    faults = 'cannot be checked: a part of this page is missing; copy the value, and reload the page';
  }
  if (faults !== undefined) throw new RejectedError({ status: 400, field: 'value', detail: faults });
}
