import { type Copy, type Original, type Renewal, SyncError, type Target } from '../../../src/sync/connector.ts';

export class MemoryTarget implements Target {
  readonly hasPureCopyOf = true;
  readonly copies = new Map<string, Copy>();
  readonly log: string[] = [];
  readonly others = new Set<string>();
  readonly rejected = new Set<string>();
  readonly irremovable = new Set<string>();
  renewal?: Renewal;
  untilChanged?: () => Promise<void>;
  isDown = false;

  get names(): readonly string[] {
    return [...this.copies].map(([name, { isCallable }]) => `${name}${isCallable ? '' : '!'}`).sort();
  }

  read(): Promise<readonly Copy[]> {
    return this.#respond(() => [...this.copies.values()]);
  }

  copyOf(service: string, { id, status }: Pick<Original, 'id' | 'status'>, _from = '', cluster = 'ours'): Copy {
    return { service, id, isCallable: status === 'up', content: `${status} ${cluster}`, cluster };
  }

  write(copies: readonly Copy[]) {
    return this.#respond(() =>
      copies.flatMap((copy) => {
        const name = `${copy.service}/${copy.id}`;
        this.log.push(`+${name}`);
        if (this.rejected.has(name)) return [{ copy, reason: 'taken' }];
        this.copies.set(name, copy);
        return [];
      }),
    );
  }

  remove(copies: readonly Copy[]) {
    return this.#respond(() =>
      copies.flatMap((copy) => {
        const name = `${copy.service}/${copy.id}`;
        if (this.irremovable.has(name)) return [{ copy, reason: 'forbidden' }];
        if (this.copies.delete(name)) this.log.push(`-${name}`);
        return [];
      }),
    );
  }

  hasOthers(service: string): Promise<boolean> {
    return this.#respond(() => this.others.has(service));
  }

  #respond<T>(make: () => T): Promise<T> {
    return this.isDown ? Promise.reject(new SyncError('the target is down')) : Promise.resolve(make());
  }
}
