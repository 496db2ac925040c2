import type { RunOutcome } from './bounded-run.ts';

/** A violation that the simulator reported. */
export interface Finding {
  readonly checker: string;
  readonly seed: string;
  readonly profile: string;
}

/**
 * The command that runs the simulator in a copy until the first violation, for at most `minutes`. `injected` is an
 * alternative command as a JSON list, which gets the same options.
 */
export function simulatorCommand(injected: string | undefined, minutes: number, firstSeed: number): string[] {
  const base = injected === undefined ? defaultCommand() : readCommand(injected);
  const options = ['--until-breach', '--minutes', `${minutes}`, '--first-seed', `${firstSeed}`, '--workers', '1'];
  return [...base, ...options];
}

/** The command that runs the seed of a finding again. */
export function replayCommand(injected: string | undefined, { seed, profile }: Finding): string[] {
  const base = injected === undefined ? defaultCommand() : readCommand(injected);
  return [...base, '--seed', seed, '--profile', profile, '--quiet'];
}

function defaultCommand(): string[] {
  return [process.execPath, '--import', 'tsx', 'scripts/test/simulate.ts'];
}

function readCommand(text: string): string[] {
  const list: unknown = JSON.parse(text);
  if (!Array.isArray(list) || list.length === 0 || !list.every((part) => typeof part === 'string')) {
    throw new Error(`the command of the simulator is ${text}, expected a JSON list of strings`);
  }
  return list;
}

/**
 * Parses a finding: exit code 1 and a line `BREACH seed=N [profile=P] checker=NAME ...`. Returns undefined for a clean
 * run. Throws otherwise, because the simulator itself is then broken.
 */
export function simulatorFinding(outcome: RunOutcome): Finding | undefined {
  if (outcome.exitCode === 0) return undefined;
  const line = /^BREACH .*/m.exec(outcome.standardOutput)?.[0] ?? '';
  const field = (name: string): string | undefined => new RegExp(` ${name}=(\\S+)`).exec(line)?.[1];
  const [seed, checker, profile = 'mixed'] = [field('seed'), field('checker'), field('profile')];
  if (outcome.exitCode === 1 && seed !== undefined && checker !== undefined) return { seed, checker, profile };
  const end = (outcome.standardOutput + outcome.standardError).trim().split('\n').slice(-5).join('\n');
  const how = outcome.timedOut ? 'did not end in its time' : `ended with exit code ${outcome.exitCode}`;
  throw new Error(`the simulator ${how} and named no breach:\n${end}`);
}
