import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { z } from 'zod';
import { must } from '../../../src/base/assert.ts';
import { root } from '../project/project.ts';
import { messageOf } from './rig/waiting.ts';
import { allSteps } from './steps/all-steps.ts';
import { callerNames } from './steps/step.ts';

const stepSchema = z
  .strictObject(allSteps)
  .partial()
  .refine((given) => Object.keys(given).length === 1, `needs exactly one of ${Object.keys(allSteps).join(', ')}`);

const schema = z.strictObject({
  description: z.string(),
  quick: z.boolean().default(false),
  alone: z.boolean().default(false),
  isolated: z.boolean().default(false),
  members: z.int().min(1).max(5).default(1),
  configuration: z.record(z.string(), z.looseObject({})).default({}),
  callers: callerNames.default(['all']),
  target: z
    .strictObject({
      service: z.string().default('web'),
      namespace: z.string().default('default'),
      zone: z.string().optional(),
      tag: z.string().optional(),
      passOverSlow: z.boolean().optional(),
      nearestMember: z.enum(['a', 'b', 'c', 'd', 'e']).optional(),
    })
    .prefault({}),
  limits: z.record(z.string(), callerNames).default({}),
  steps: z.array(stepSchema).min(1),
});

export interface Scenario extends z.infer<typeof schema> {
  readonly name: string;
  /** The features that its steps judge. */
  readonly features: readonly string[];
}

export function parseScenario(name: string, text: string): Scenario {
  try {
    const scenario = schema.parse(parse(text));
    const actions = scenario.steps.flatMap((step) => Object.values(step));
    const features = actions.flatMap((action) => (must(action, 'a step').args as { feature?: string }).feature ?? []);
    const unused = Object.keys(scenario.limits).find((feature) => !features.includes(feature));
    if (unused !== undefined) throw new Error(`limits: no step has the feature "${unused}"`);
    return { name, features, ...scenario };
  } catch (error) {
    const problem = error instanceof z.ZodError ? z.prettifyError(error) : messageOf(error);
    throw new Error(`scenario ${name} is invalid:\n${problem}`, { cause: error });
  }
}

/** Reads test/scenarios. A scenario's name is its path without `.yaml`. */
export function readScenarios(): Scenario[] {
  const folder = join(root, 'test/scenarios');
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((path) => /\.ya?ml$/.test(path))
    .sort()
    .map((path) => parseScenario(path.replace(/\.ya?ml$/, ''), readFileSync(join(folder, path), 'utf8')));
}
