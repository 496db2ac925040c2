import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { must } from '../../../../src/base/assert.ts';
import { buildShim } from '../../chaos/shim/build-shim.ts';
import { ShimControl } from '../../chaos/shim/control.ts';

/** Slows down the disks of members, with the shim of the chaos tests. */
export class Disks {
  readonly #directory: string;
  #shim: string | undefined;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Affects only the members that start afterwards. */
  enable(): void {
    this.#shim = must(buildShim(), 'a C compiler for the step `disk`');
  }

  environmentOf(id: string): NodeJS.ProcessEnv {
    if (this.#shim === undefined) return {};
    const data = join(this.#directory, id);
    return { LD_PRELOAD: this.#shim, ROLLCALL_FAULTS: this.#controlFolder(id), ROLLCALL_FAULTS_DATA: data };
  }

  /** A sync that has begun keeps its delay. */
  delay(id: string, syncMs: number): void {
    new ShimControl(join(this.#controlFolder(id), 'control')).set('syncDelayUs', syncMs * 1_000);
  }

  #controlFolder(id: string): string {
    const folder = join(this.#directory, 'faults', id);
    mkdirSync(folder, { recursive: true });
    return folder;
  }
}
