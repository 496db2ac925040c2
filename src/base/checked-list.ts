import * as z from 'zod';

interface ListChecks {
  /** Error message for a value that is not a list. */
  readonly other: string;
  /** Error message for an empty list; absent: it may be empty. */
  readonly empty?: string;
  readonly max: number;
  readonly tooMany: string;
}

/** A list schema whose length checks run only on arrays, since strings have a length too. */
export function listOf<T extends z.ZodType>(element: T, { other, empty, max, tooMany }: ListChecks) {
  const when = ({ value }: { readonly value: unknown }): boolean => Array.isArray(value);
  return z
    .array(element, { error: other })
    .refine((items) => empty === undefined || items.length > 0, { error: empty ?? '', when })
    .refine((items) => items.length <= max, { error: tooMany, when })
    .describe(`list of ${empty === undefined ? 'up' : '1'} to ${max}`);
}
