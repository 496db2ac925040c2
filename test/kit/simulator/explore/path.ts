import type { RaftCore } from '../../../../src/core/raft/raft-core.ts';
import type { MemberId } from '../../../../src/core/raft/types.ts';
import { Cluster, messageKey } from './cluster.ts';
import type { Move, Step } from './cluster.ts';
import { moveWord, readMove } from './path-text.ts';
import type { PathMove } from './search.ts';
import { storyLine } from './story.ts';

/** A move identified by content instead of wire position, so that it can be replayed in another order. */
export type Plan =
  { readonly move: Extract<Move, { kind: 'at' }> } | { readonly key: string; readonly way: 'd' | 'r' | 'l' };

export interface ReplayResult {
  /** Members and words, the text that replays it. */
  readonly text: string;
  readonly story: readonly string[];
  readonly made: readonly Plan[];
  /** The cluster's final state. */
  readonly cluster: Cluster;
  readonly breach?: string;
}

/** Replays a member count and moves in the format of path-text.ts on the given core. Stops at the first violation. */
export function replayText(Core: typeof RaftCore, text: string): ReplayResult {
  const [count, ...words] = text.trim().split(/\s+/);
  const follower = new Follower(Core, Number(count));
  for (const word of words) {
    follower.make(readMove(follower.cluster, word));
    if (follower.breach !== undefined) break;
  }
  return follower.result();
}

/** Replays `before` and then the plans, skipping those that no longer apply. */
export function replayPlans(Core: typeof RaftCore, members: number, plans: readonly Plan[], before = ''): ReplayResult {
  const follower = new Follower(Core, members);
  for (const word of before.split(' ')) if (word !== '') follower.make(readMove(follower.cluster, word));
  for (const plan of plans) {
    const move = follower.moveOf(plan);
    if (move === undefined) continue;
    follower.make(move);
    if (follower.breach !== undefined) break;
  }
  return follower.result();
}

/** A path of the search as plans. */
export function plansOf(path: readonly PathMove[]): Plan[] {
  return path.map(({ member, input, keeps }): Plan => {
    if (input.kind === 'deliver') return { key: messageKey(input.message), way: keeps ? 'r' : 'd' };
    return { move: { kind: 'at', member, input } };
  });
}

/** A move as a plan. */
export function planOf(move: Move): Plan {
  if (move.kind === 'at') return { move };
  if (move.kind === 'lose') return { key: messageKey(move.message), way: 'l' };
  return { key: messageKey(move.message), way: move.keeps ? 'r' : 'd' };
}

/**
 * Shrinks a failing path while it still violates the same invariant. Removes halves, then smaller parts, for at most
 * `attemptsMax` attempts.
 */
export function shrink(Core: typeof RaftCore, members: number, failing: ReplayResult, attemptsMax = 800): ReplayResult {
  const invariant = invariantOf(failing.breach);
  let best = failing;
  let attempts = 0;
  for (let part = Math.ceil(best.made.length / 2); part >= 1; part = part === 1 ? 0 : Math.ceil(part / 2)) {
    for (let from = 0; from < best.made.length && attempts < attemptsMax; attempts++) {
      const fewer = [...best.made.slice(0, from), ...best.made.slice(from + part)];
      const tried = replayPlans(Core, members, fewer);
      if (
        tried.breach !== undefined &&
        invariantOf(tried.breach) === invariant &&
        tried.made.length < best.made.length
      ) {
        best = tried;
      } else from += part;
    }
  }
  return best;
}

/** Extracts I6 from `a: I6: ...` or `I6: ...`. All assertion failures in the core count as one kind. */
function invariantOf(violation: string | undefined): string {
  return /I\d+|reads|stopped itself/.exec(violation ?? '')?.[0] ?? '';
}

class Follower {
  readonly cluster: Cluster;
  breach: string | undefined;
  readonly #words: string[] = [];
  readonly #story: string[] = [];
  readonly #made: Plan[] = [];

  constructor(Core: typeof RaftCore, members: number) {
    this.cluster = new Cluster(Core, members);
  }

  make(move: Move): void {
    const { cluster } = this;
    const at = cluster.ids.indexOf(subjectOf(move));
    const word = moveWord(cluster, move);
    this.#words.push(word);
    this.#made.push(planOf(move));
    const before = cluster.views[at];
    const step: Step = cluster.make(move);
    const number = String(this.#words.length).padStart(4);
    this.#story.push(`${number}. ${word.padEnd(5)} ${storyLine(move, before, cluster.views[at], step)}`);
    if (step.breach === undefined) return;
    this.breach = step.breach;
    this.#story.push(`      BREACH ${step.breach}`);
  }

  /** Undefined when its message is not on the wire. */
  moveOf(plan: Plan): Move | undefined {
    if ('move' in plan) return plan.move;
    const message = this.cluster.wire.find((some) => messageKey(some) === plan.key);
    if (message === undefined) return undefined;
    return plan.way === 'l' ? { kind: 'lose', message } : { kind: 'deliver', message, keeps: plan.way === 'r' };
  }

  result(): ReplayResult {
    const text = `${this.cluster.ids.length} ${this.#words.join(' ')}`;
    const found = this.breach === undefined ? {} : { breach: this.breach };
    return { text, story: this.#story, made: this.#made, cluster: this.cluster, ...found };
  }
}

function subjectOf(move: Move): MemberId {
  return move.kind === 'at' ? move.member : move.message.to;
}
