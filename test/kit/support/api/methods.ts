import { allMethods } from '../../../../src/registry/api/methods/all.ts';
import { encode } from '../../../../src/registry/api/methods/encode.ts';
import type { Apis, HandlerContext } from '../../../../src/registry/api/methods/method.ts';
import { assert } from '../../../../src/base/assert.ts';
import { rollcall } from '../../../../src/gen/rollcall.js';
import type { GuardedMethod } from '../../../../src/gen/services.ts';

/** The encoded example request of each method. */
export const requests = Object.fromEntries(
  allMethods.map(({ name, request, example }) => {
    const type: { encode(message: object): { finish(): Uint8Array } } = rollcall.v1[request];
    return [name, type.encode(example).finish()];
  }),
) as Readonly<Record<GuardedMethod, Uint8Array>>;

/** Runs the entry of a unary method against these use cases, and returns the encoded response. */
export async function responseOf(
  name: GuardedMethod,
  apis: { readonly [Service in keyof Apis]?: Partial<Apis[Service]> },
): Promise<Uint8Array> {
  const method = allMethods.find((each) => each.name === name);
  assert(method !== undefined && 'handle' in method, `${name} is not unary`);
  const caller = { actor: 'anonymous', origin: '' };
  return encode(method.write, await method.handle(apis as HandlerContext, requests[name], caller));
}
