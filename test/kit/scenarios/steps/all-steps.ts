import { z } from 'zod';
import { sleep } from '../../fixtures/waiting.ts';
import { backendSteps } from './backend-steps.ts';
import { callSteps } from './call-steps.ts';
import { commandStep } from './command-step.ts';
import { driverSteps } from './driver-steps.ts';
import { faultSteps } from './fault-steps.ts';
import { listedStep } from './listed-step.ts';
import { type Action, step } from './step.ts';

export const allSteps: Readonly<Record<string, z.ZodType<Action>>> = {
  ...backendSteps,
  ...callSteps,
  ...driverSteps,
  ...faultSteps,
  listed: listedStep,
  rollcall: commandStep,
  holdMs: step(z.int().positive(), (_, ms) => sleep(ms)),
};
