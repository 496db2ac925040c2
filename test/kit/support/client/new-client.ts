import type { ClientOptions } from '../../../../src/client/client-options.ts';
import { RollcallClient } from '../../../../src/client/client.ts';
import { cleanUp } from '../../fixtures/cleanup.ts';

/** A client with the product's defaults, which is closed after its test or file. */
export function newClient(options: ClientOptions): RollcallClient {
  const client = new RollcallClient(options);
  cleanUp(() => client.close());
  return client;
}
