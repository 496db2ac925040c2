import { RollcallError } from '../../../domain/errors.ts';
import { bodyOf } from '../body.ts';
import { BadRequest } from '../parameters.ts';
import type { ConsulRequest } from '../request.ts';

/** Responds to a DNS query. Resolves with undefined if the bytes are not a query. */
export type ResolveDns = (
  query: Buffer,
  source: { readonly address: string; readonly isTcp: boolean; readonly ednsBytes: number | undefined },
) => Promise<{ readonly code: string; readonly bytes: Buffer; readonly isSuperseded?: boolean } | undefined>;

/** A header and one question. */
const queryBytesMax = 512;

/** Serves a DNS query that an agent forwards. */
export async function agentDnsResponse(
  { parameters, request }: ConsulRequest,
  address: string,
  resolve: ResolveDns,
): Promise<Buffer> {
  const edns = parameters.text('edns');
  const ednsBytes = /^\d{1,5}$/.test(edns) ? Number(edns) : undefined;
  const result = await resolve(await bodyOf(request, queryBytesMax), {
    address,
    ednsBytes,
    isTcp: parameters.flag('tcp'),
  });
  if (result === undefined) throw new BadRequest('The body must be a DNS query');
  // The agent then tries another member, or its cache.
  if (result.code === 'SERVFAIL' || result.isSuperseded)
    throw new RollcallError('MEMBER_BEHIND', 'this member cannot resolve the name');
  return result.bytes;
}
