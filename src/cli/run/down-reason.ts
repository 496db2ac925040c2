import { downReasonKey } from '../../domain/instances/host.ts';
import { apiLimits } from '../../domain/limits/api-limits.ts';
import type { Check, CheckFailure } from './local-check.ts';

type Metadata = Readonly<Record<string, string>>;

/** Describes a failed check for all readers of the service. URLs and script output may be secret, and are left out. */
export function downReason(check: Check, { cause }: CheckFailure): string {
  if (check.kind === 'script') return 'its check script fails';
  return `its ${check.kind} check fails${cause === undefined ? '' : `: ${cause}`}`;
}

/** Sets or removes the reason. It is omitted if the metadata is full, since the status must still be accepted. */
export function withDownReason({ [downReasonKey]: _, ...own }: Metadata, reason: string | undefined): Metadata {
  if (reason === undefined) return own;
  const metadata = { ...own, [downReasonKey]: reason };
  const pairs = Object.entries(metadata);
  const bytes = Buffer.byteLength(pairs.flat().join(''));
  return pairs.length <= apiLimits.metadataPairsMax && bytes <= apiLimits.metadataBytesMax ? metadata : own;
}
