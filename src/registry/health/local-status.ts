import { isRemark } from './probe.ts';

/** One member's local status of an instance, based on its recent checks. */
export interface LocalStatus {
  /** A rollcall.v1.CheckFailure; 0: healthy. */
  readonly failure: number;
  /** Consecutive checks with the opposite result. */
  readonly against: number;
}

/**
 * The local status after another check.
 *
 * @param before Undefined: this check decides alone.
 * @param rise Passes in a row until a failing instance works again.
 * @param fall Failures in a row until a working one fails.
 */
export function nextLocalStatus(
  before: LocalStatus | undefined,
  failure: number,
  { rise, fall }: { readonly rise: number; readonly fall: number },
): LocalStatus {
  if (before === undefined || isFailing(failure) === isFailing(before.failure)) return { failure, against: 0 };
  const against = before.against + 1;
  return against >= (isFailing(failure) ? fall : rise) ? { failure, against: 0 } : { failure: before.failure, against };
}

export function isFailing(failure: number): boolean {
  return failure > 0 && !isRemark(failure);
}
