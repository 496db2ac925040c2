import type { Observer, RunView, SimEvent } from '../types.ts';
import type { Applied, Ledger, LedgerEntry } from './ledger.ts';
import type { WrongDirectories } from './wrong-directories.ts';

type Loaded = Extract<SimEvent, { kind: 'loaded' }>;

/** The progress of one member process. */
interface Life {
  readonly life: number;
  index: number;
  revision: number;
}

/**
 * Checks state machine safety: at each index, all members apply the same entry with the same result and state hash. A
 * process never skips, repeats or undoes an entry. A loaded state matches its index. Each revision is assigned once and
 * agrees with a replay. This checker feeds the ledger, so it must see each event first.
 */
export class StateSafety implements Observer {
  readonly name = 'state-safety';
  readonly #view: RunView;
  readonly #ledger: Ledger;
  readonly #strangers: WrongDirectories;
  readonly #lives = new Map<string, Life>();

  constructor(view: RunView, ledger: Ledger, strangers: WrongDirectories) {
    this.#view = view;
    this.#ledger = ledger;
    this.#strangers = strangers;
  }

  see(event: SimEvent): void {
    if (event.kind === 'applied') this.#applied(event);
    else if (event.kind === 'loaded') this.#loaded(event);
  }

  #applied(applied: Applied): void {
    const { index, revision } = applied;
    const life = this.#life(applied);
    const who = `${applied.member} (life ${applied.life})`;
    // Loads from a wrong directory are not reported.
    const isFirst = life.index === 0 && this.#strangers.has(applied.member);
    if (index !== life.index + 1 && !isFirst) this.#violation(`${who} applied ${index} behind ${life.index}`);
    if (revision < life.revision)
      this.#violation(`${who} fell from revision ${life.revision} to ${revision} at ${index}`);
    life.index = index;
    life.revision = revision;
    const known = this.#ledger.entry(index);
    if (known !== undefined) this.#compare(applied, known, who);
    else if (index !== this.#ledger.index + 1) {
      this.#violation(`${who} applied ${index}, nobody has applied more than ${this.#ledger.index}`);
    } else {
      const problem = this.#ledger.add(applied, this.#view.nowMs);
      if (problem !== '') this.#violation(problem);
    }
  }

  #loaded(loaded: Loaded): void {
    const { index, revision, hash } = loaded;
    const life = this.#life(loaded);
    const who = `${loaded.member} (life ${loaded.life})`;
    if (index < life.index) this.#violation(`${who} loaded index ${index}, it had applied ${life.index}`);
    life.index = index;
    life.revision = revision;
    if (index === 0 && this.#ledger.emptyHash === '') this.#ledger.emptyHash = hash;
    if (index > this.#ledger.index) {
      this.#violation(`${who} loaded index ${index}, nobody has applied more than ${this.#ledger.index}`);
      return;
    }
    const [expectedHash, expected] = [this.#ledger.hashAt(index), this.#ledger.revisionAt(index)];
    if (hash !== expectedHash) this.#violation(`${who} loaded hash ${hash} at ${index}, applied was ${expectedHash}`);
    if (revision !== expected) {
      this.#violation(`${who} loaded revision ${revision} at ${index}, applied was ${expected}`);
    }
  }

  #life({ member, life }: { readonly member: string; readonly life: number }): Life {
    let known = this.#lives.get(member);
    if (known?.life !== life) this.#lives.set(member, (known = { life, index: 0, revision: 0 }));
    return known;
  }

  #compare(applied: Applied, known: LedgerEntry, who: string): void {
    const { index, term, hash, revision, results, events, data } = applied;
    const differ = (what: string, own: string | number, theirs: string | number): void => {
      if (own === theirs) return;
      this.#violation(`${who} applied ${index} with ${what} ${own}, ${known.member} with ${theirs}`);
    };
    differ('term', term, known.term);
    if (data !== known.data && Buffer.compare(data, known.data) !== 0) {
      this.#violation(
        `${who} applied other bytes at ${index} (${data.length}) than ${known.member} (${known.data.length})`,
      );
    }
    differ('hash', hash, known.hash);
    differ('revision', revision, known.revision);
    differ('results in number', results.length, known.results.length);
    differ('events in number', events.length, known.events);
    for (const [at, result] of results.entries()) {
      const other = known.results[at];
      if (other === undefined || other === result) continue;
      differ(`result ${at}`, `${result.kind} at ${result.revision}`, `${other.kind} at ${other.revision}`);
    }
  }

  #violation(text: string): void {
    this.#view.breach(this.name, text);
  }
}
