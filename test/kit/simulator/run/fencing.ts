import type { SimMember } from '../cluster/sim-cluster.ts';
import type { SimProcess } from '../cluster/sim-member.ts';
import type { Observer, RunView, SimEvent } from '../types.ts';

/** The hash comparison interval, plus the time for the responses and for notifying the diverged member. */
const fenceMsMax = 5_500;

type FencedMember = Pick<SimMember, 'id' | 'suffered'> & {
  readonly life: Pick<SimProcess, 'life' | 'isOdd' | 'isAwake'> | undefined;
};

/** The part of a cluster that this checker reads. */
export interface FencedCluster {
  readonly members: readonly FencedMember[];
  /** Their hashes are compared. */
  readonly voters: readonly FencedMember[];
  /** The voters of each membership that may be in effect. A change takes effect before it is committed. */
  readonly countedVoters: readonly (readonly string[])[];
  readonly awake: readonly FencedMember[];
  member(id: string): FencedMember;
}

/** The hash responses that a diverged leader has received. */
interface Compared {
  readonly atMs: number;
  readonly index: number;
  readonly answers: number;
}

/**
 * Checks that a member whose state diverges from the majority fences itself. A leader must do so once a majority of
 * other members has sent their hashes. Any member must do so in bounded time if there is no other fault.
 */
export class Fencing implements Observer {
  readonly name = 'fencing';
  readonly #view: RunView;
  readonly #cluster: FencedCluster;
  readonly #active: () => ReadonlySet<string>;
  readonly #fenced = new Set<string>();
  /** By member and life: the first index whose hash diverges, and when it was applied. */
  readonly #oddFrom = new Map<string, { readonly index: number; readonly atMs: number }>();
  /** By member and life. */
  readonly #compared = new Map<string, Compared>();
  #quietSinceMs = 0;

  constructor(view: RunView, cluster: FencedCluster, active: () => ReadonlySet<string>) {
    this.#view = view;
    this.#cluster = cluster;
    this.#active = active;
  }

  see(event: SimEvent): void {
    if (event.kind === 'replica' && event.event.kind === 'fenced') {
      const { member, life } = event;
      this.#fenced.add(`${member} ${life}`);
      if (this.#cluster.member(member).life?.isOdd !== true) {
        this.#view.breach(this.name, `${member} fences itself, and its state is that of the others`);
      }
    }
    if (event.kind === 'applied') this.#applied(event);
    const { members } = this.#cluster;
    const hasOdd = members.some(({ life }) => life?.isOdd === true);
    if (!hasOdd || !this.#isQuiet(event)) this.#quietSinceMs = this.#view.nowMs;
    if (hasOdd) for (const member of members) this.#check(member);
    if (event.kind === 'replica' && event.event.kind === 'hashes-compared') {
      const { index, answers } = event.event;
      this.#hears(`${event.member} ${event.life}`, { atMs: this.#view.nowMs, index, answers });
    }
  }

  #applied({ member, life, index }: Extract<SimEvent, { kind: 'applied' }>): void {
    const key = `${member} ${life}`;
    if (this.#cluster.member(member).life?.isOdd === true && !this.#oddFrom.has(key)) {
      this.#oddFrom.set(key, { index, atMs: this.#view.nowMs });
    }
  }

  /** The count includes its own response, and may include those of other diverged members. */
  #hears(key: string, compared: Compared): void {
    const { index, answers } = compared;
    const isOdd = index >= (this.#oddFrom.get(key)?.index ?? Number.POSITIVE_INFINITY);
    const isMajority = this.#cluster.countedVoters.every((voters) => {
      const odd = voters.filter((id) => this.#cluster.member(id).suffered.has('odd')).length;
      return 2 * (answers - odd) > voters.length;
    });
    if (isOdd && isMajority) this.#compared.set(key, compared);
  }

  /** Whether all members run and know a leader, and the diverged state is the only fault. */
  #isQuiet(event: SimEvent): boolean {
    if (['fault', 'mended', 'role', 'down', 'started'].includes(event.kind)) return false;
    const others = [...this.#active()].filter((name) => name !== 'odd-state');
    return others.length === 0 && this.#cluster.awake.length === this.#cluster.members.length;
  }

  #check({ id, life }: FencedMember): void {
    if (!this.#cluster.voters.some((one) => one.id === id)) return;
    if (life?.isOdd !== true || this.#fenced.has(`${id} ${life.life}`)) return;
    const compared = this.#compared.get(`${id} ${life.life}`);
    if (compared !== undefined && this.#view.nowMs > compared.atMs) {
      const { index, answers, atMs } = compared;
      const heard = `it heard the hashes of ${answers - 1} others for ${index} at ${atMs}`;
      this.#view.breach(this.name, `${id} leads with another state than the others, ${heard}, and serves`);
    }
    // Nothing is compared before an entry is applied.
    const oddFromMs = this.#oddFrom.get(`${id} ${life.life}`)?.atMs ?? this.#view.nowMs;
    const quietMs = this.#view.nowMs - Math.max(this.#quietSinceMs, oddFromMs);
    if (quietMs <= fenceMsMax) return;
    this.#view.breach(this.name, `${id} has another state than the others for ${quietMs} ms, and serves`);
  }
}
