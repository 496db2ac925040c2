import type { Clock } from '../../../base/clock.ts';
import { peerMessage } from '../../../base/encoding/peer-message.ts';
import { fields, listOf, text, varint, word } from '../../../base/encoding/record-shape.ts';
import { isSilence } from '../../../domain/instances/check-failures.ts';
import { socketsOf, specOf } from '../../../core/state-machine/codecs/view-codec.ts';
import type { Registry } from '../../../core/state-machine/interfaces.ts';
import {
  findMissing,
  lastViewOf,
  missingKeyOf,
  missingTableName,
} from '../../../core/state-machine/tables/missing-table.ts';
import type { InstanceName } from '../../../core/state-machine/types.ts';
import { rollcall } from '../../../gen/rollcall.js';
import { checkOf, combinedCheck } from '../check.ts';
import type { Probe, ProbeResult, ProbeTarget } from '../probe.ts';
import { probeAll } from '../probe-all.ts';
import { missingLimits } from './limits.ts';

/** Of the outcomes of an instance's probes, the first in this list counts. The index is the wire value. */
const outcomes = ['failed', 'forbidden', 'silent', 'unknown', 'passed', 'pending'] as const;
export type ProbeOutcome = (typeof outcomes)[number];

export interface ProbedInstance {
  readonly name: InstanceName;
  readonly incarnation: number;
}

const nameShape = fields<InstanceName>({ namespace: text, service: text, id: text });
export const missingRequest = peerMessage(
  'request to check missing instances',
  listOf(fields<ProbedInstance>({ name: nameShape, incarnation: varint }), missingLimits.runningMax),
);
export const missingResponse = peerMessage(
  'check results of missing instances',
  listOf(word(outcomes, 'outcome'), missingLimits.runningMax),
);

export interface MissingProbesOptions {
  readonly clock: Clock;
  readonly state: () => Registry;
  /** Undefined: this member checks no instance. */
  readonly probe: Probe | undefined;
  /** Whether this member knows the other members' ports, which it must not check. */
  readonly isReady: () => boolean;
}

interface Run {
  readonly abort: AbortController;
  outcome: ProbeOutcome;
  endMs: number;
}

/** Checks missing instances for the leader. A check can outlast a peer request, so the leader polls for its result. */
export class MissingProbes {
  readonly #options: MissingProbesOptions;
  #runs = new Map<string, Run>();

  constructor(options: MissingProbesOptions) {
    this.#options = options;
  }

  /** Starts or continues the checks of these instances, and ends all others. Each result is returned once. */
  poll(instances: readonly ProbedInstance[]): ProbeOutcome[] {
    const former = this.#runs;
    const oldestMs = this.#options.clock.monotonicMs() - missingLimits.checkIntervalMs;
    this.#runs = new Map();
    const results = instances.map((instance) => {
      const key = `${instance.incarnation} ${missingKeyOf(instance.name)}`;
      const known = former.get(key);
      former.delete(key);
      const run = known !== undefined && known.endMs >= oldestMs ? known : this.#start(instance);
      if (typeof run === 'string') return run;
      if (run.outcome === 'pending') this.#runs.set(key, run);
      return run.outcome;
    });
    for (const { abort } of former.values()) abort.abort();
    return results;
  }

  stop(): void {
    this.poll([]);
  }

  #start({ incarnation, name }: ProbedInstance): Run | ProbeOutcome {
    const { clock, isReady, probe, state } = this.#options;
    if (probe === undefined) return 'forbidden';
    const table = state().table(missingTableName);
    if (!isReady() || findMissing(table, name)?.incarnation !== incarnation) return 'unknown';
    const run: Run = { abort: new AbortController(), outcome: 'pending', endMs: Infinity };
    void probeAll({ clock, probe }, targetsOf(lastViewOf(table, name)), run.abort.signal).then((probed) => {
      const found = new Set(probed.map(({ result }) => outcomeOf(result)));
      run.outcome = outcomes.find((outcome) => found.has(outcome)) ?? 'unknown';
      run.endMs = clock.monotonicMs();
    });
    return run;
  }
}

/** Its own checks, or else TCP. A host check says nothing about the process. */
function targetsOf(view: Uint8Array): readonly ProbeTarget[] {
  const own = checkOf(view)?.probes?.targets.filter(({ kind }) => kind !== 'host') ?? [];
  if (own.length > 0) return own;
  const tcp = { kind: rollcall.v1.CheckKind.CHECK_KIND_TCP };
  return combinedCheck([tcp], socketsOf(specOf(view)))?.probes?.targets ?? [];
}

function outcomeOf(result: ProbeResult): ProbeOutcome {
  if ('refused' in result) return 'forbidden';
  if ('unknown' in result) return 'unknown';
  if (result.failure === 0) return 'passed';
  return isSilence(result.failure) ? 'silent' : 'failed';
}
