import { z } from 'zod';
import { must } from '../../../../src/base/assert.ts';
import { type Provider, type Providers, providerSchema } from '../rig/providers.ts';
import { waitTimeoutMs } from '../rig/waiting.ts';
import { type Action, backendNames, expandNames, step } from './step.ts';

const behavior = z.literal([200, 500, 503, 'hang', 'reset']).optional();

function forEach(act: (provider: Provider, providers: Providers) => Promise<void> | void): z.ZodType<Action> {
  return step(backendNames, ({ providers }, names) =>
    Promise.all(names.map(async (name) => act(providers.get(name), providers))),
  );
}

export const backendSteps = {
  backends: step(z.record(z.string(), providerSchema), async ({ providers }, specs) => {
    for (const [names, spec] of Object.entries(specs)) {
      for (const name of expandNames(names)) await providers.add(name, spec);
    }
  }),

  respond: step(z.strictObject({ backends: backendNames, calls: behavior, checks: behavior }), (world, args) => {
    for (const name of args.backends) {
      const { backend } = world.providers.get(name);
      backend.calls = args.calls ?? backend.calls;
      backend.checks = args.checks ?? backend.checks;
    }
  }),

  latency: step(
    z.strictObject({ backends: backendNames, ms: z.int().positive(), tail: z.number().min(0).max(2).default(0) }),
    ({ providers }, { backends, ms, tail }) => {
      for (const name of backends) providers.get(name).backend.latency = { ms, tail };
    },
  ),

  crash: forEach((provider, providers) => providers.crash(provider)),
  powerOff: forEach((provider, providers) => providers.powerOff(provider)),
  stopRenewing: forEach(({ backend, session }) => must(session, `the session of ${backend.name}`).abandon()),
  revive: forEach((provider, providers) => providers.start(provider)),
  deregister: forEach((provider, providers) => providers.deregister(provider)),

  retire: forEach(async (provider) => {
    const { backend, spec } = provider;
    const session = must(provider.session, `the session of ${backend.name}`);
    await session.retire(
      { namespace: spec.namespace, service: spec.service, id: backend.name },
      { drainTimeoutMs: waitTimeoutMs },
    );
    backend.close();
    await session.close();
  }),
};
