// Dubbo's dynamic configuration, by which operators disable or reweight the providers of an application.
import { parse } from 'yaml';
import * as z from 'zod';
import type { Original } from '../../connector.ts';
import { serverOf } from '../exported-copies.ts';
import { described, maybeList, maybeText, pairs } from '../fields.ts';

const anyHost = '0.0.0.0';

const rule = z.object({
  enabled: z.boolean().nullish(),
  side: maybeText,
  addresses: maybeList(z.string()),
  providerAddresses: maybeList(z.string()),
  services: maybeList(z.string()),
  match: z.unknown().optional(),
  parameters: pairs,
});
const document = z.object({ enabled: z.boolean().nullish(), configs: z.array(rule) });

export type DubboRule = z.output<typeof rule>;

export function rulesPathOf(application: string): string {
  return `/dubbo/config/dubbo/${application}.configurators`;
}

/** The enabled provider rules. Undefined: the text is invalid. */
export function parseRules(text: string): readonly DubboRule[] | undefined {
  if (text.trim() === '') return [];
  try {
    const { configs, enabled } = document.parse(parse(text, { logLevel: 'error' }));
    return enabled === false ? [] : configs.filter((each) => each.enabled !== false && each.side !== 'consumer');
  } catch {
    return undefined;
  }
}

/** Whether the rule selects by more than the address, which one status for the whole instance cannot express. */
export function isConditional({ match, services }: DubboRule): boolean {
  return services.length > 0 || Boolean(match);
}

export function withRules(original: Original, rules: readonly DubboRule[]): Original {
  const own = original.endpoints.flatMap((each) => [anyHost, `${anyHost}:${each.port}`, each.address, serverOf(each)]);
  const covers = (addresses: readonly string[]): boolean =>
    addresses.length === 0 || addresses.some((each) => own.includes(each));
  const applying = rules.filter(
    (each) => !isConditional(each) && covers(each.addresses) && covers(each.providerAddresses),
  );
  const parameters = Object.fromEntries(applying.flatMap((each) => Object.entries(each.parameters)));
  const isOut = parameters['disabled'] === 'true' || parameters['enabled'] === 'false';
  return {
    ...original,
    weight: described(parameters).weight ?? original.weight,
    status: isOut ? 'draining' : original.status,
  };
}
