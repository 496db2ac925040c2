import { z } from 'zod';
import { allCallers, selectorsOf } from '../callers/all-callers.ts';
import { waitTimeoutMs } from '../rig/waiting.ts';
import type { World } from '../world.ts';

export interface Action {
  readonly args: unknown;
  readonly run: (world: World) => Promise<unknown> | void;
}

/** Defines a kind of step: the schema of its YAML value, and what it does. */
export function step<T>(
  schema: z.ZodType<T>,
  run: (world: World, args: T) => Promise<unknown> | void,
): z.ZodType<Action> {
  return schema.transform((args) => ({ args, run: (world: World) => run(world, args) }));
}

/** A list, or its only item. */
function listOf(item: z.ZodType<string>): z.ZodType<string[]> {
  return z.preprocess((value) => (typeof value === 'string' ? [value] : value), z.array(item).min(1));
}

/** Expands `a+w1..3` to a, w1, w2 and w3. */
export function expandNames(text: string): string[] {
  return text.split('+').flatMap((part) => {
    const [, prefix, first, last] = /^(.*?)(\d+)\.\.(\d+)$/.exec(part) ?? [];
    const length = Number(last) - Number(first) + 1;
    return length > 0 ? Array.from({ length }, (_, i) => `${prefix}${Number(first) + i}`) : [part];
  });
}

export const backendNames = listOf(z.string()).transform((names) => names.flatMap(expandNames));
export const callerNames = listOf(z.enum(selectorsOf(allCallers)));
export const memberNames = listOf(z.string().regex(/^(?:[a-e]|all|leader|follower-[1-4])$/));

/** The fields of every step that judges callers. */
export const scope = { callers: callerNames.default(['all']), feature: z.string().optional() };
export const waitTimeout = z.int().positive().default(waitTimeoutMs);

/** Replaces `$caller`, `$address(BACKEND)` and `$port(BACKEND)` in all strings. A port alone becomes a number. */
export function substitute<T>(value: T, { providers }: World, caller: string): T {
  const text = JSON.stringify(value)
    .replaceAll('$caller', caller)
    .replace(/"(\$port\([\w-]+\))"/g, '$1')
    .replace(/\$(address|port)\(([\w-]+)\)/g, (_, field: 'address' | 'port', name: string) =>
      String(providers.get(name).backend[field]),
    );
  return JSON.parse(text) as T;
}
