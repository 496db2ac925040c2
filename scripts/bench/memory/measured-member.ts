import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { must } from '../../../src/base/assert.ts';
import { RollcallClient } from '../../../src/client/client.ts';
import { freePorts } from '../../../test/kit/fixtures/free-ports.ts';
import { Cluster } from '../../../test/kit/cluster/cluster.ts';
import type { MemberPlan } from '../../../test/kit/cluster/member-plan.ts';
import { sleep } from '../../../test/kit/fixtures/waiting.ts';
import { memoryMibOf, usageOf } from '../cluster/member-figures.ts';
import { scrape } from '../cluster/scrape.ts';

const mib = 1024 * 1024;
const timeoutMs = 120_000;
const collectOnSignal = ['--expose-gc', '--import', 'data:text/javascript,process.on("SIGUSR2",()=>gc())'];

/** A single member with all listeners on 127.0.0.1, and a client. */
export class MeasuredMember {
  readonly plan: MemberPlan;
  readonly client: RollcallClient;
  /** The highest sample of memory without mapped files, which is what a container must hold. */
  peakMib = 0;
  readonly #cluster: Cluster;
  readonly #sampler = setInterval(() => {
    const pid = this.#cluster.pidOf(this.plan.id);
    // A killed process has no figure.
    if (pid !== undefined) this.peakMib = Math.max(this.peakMib, memoryMibOf(pid, 'RssAnon') || 0);
  }, 50).unref();

  private constructor(plan: MemberPlan, budgetMib: number) {
    const directory = mkdtempSync(join(tmpdir(), 'rollcall-memory-'));
    process.on('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }));
    const configuration = `limits:\n  memoryBytes: ${budgetMib === 0 ? 'off' : budgetMib * mib}\n`;
    this.plan = plan;
    this.#cluster = new Cluster({ directory, members: [plan], configuration });
    this.client = new RollcallClient({ servers: this.#cluster.clientAddresses, callTimeoutMs: timeoutMs });
  }

  static async start(budgetMib: number): Promise<MeasuredMember> {
    const [client = 0, peer = 0, http = 0, web, dns] = await freePorts(5);
    const member = new MeasuredMember({ id: 'a', client, peer, http, web, dns }, budgetMib);
    await member.restart();
    return member;
  }

  get cpuMs(): number {
    return usageOf(this.#pid).cpuMs;
  }

  /** @param canCollect Enables `collectGarbage`. */
  async restart(canCollect: boolean = false): Promise<void> {
    await this.#cluster.kill(this.plan.id, 'SIGKILL');
    this.#cluster.start(this.plan.id, [], canCollect ? collectOnSignal : []);
    await this.#cluster.ready(timeoutMs);
  }

  async collectGarbage(): Promise<void> {
    this.#cluster.signal(this.plan.id, 'SIGUSR2');
    await sleep(500);
  }

  /** Prints one line of figures, and returns the heap of the serving thread in MiB. */
  async report(label: string): Promise<number> {
    const metrics = await scrape(this.plan.http);
    const mibOf = (name: string): number => (metrics.get(name) ?? Number.NaN) / mib;
    const sizes = {
      resident: usageOf(this.#pid).rssMib,
      peak: memoryMibOf(this.#pid, 'VmHWM'),
      'peak without files': this.peakMib,
      used: mibOf('rollcall_memory_used_bytes'),
      heap: mibOf('nodejs_heap_size_used_bytes'),
      buffers: mibOf('nodejs_external_memory_bytes'),
      state: mibOf('rollcall_state_bytes'),
      log: mibOf('rollcall_log_bytes'),
    };
    const text = Object.entries(sizes).map(([name, value]) => `${name} ${value.toFixed(1)}`);
    const others = `${metrics.get('process_open_fds')} files, cpu ${(this.cpuMs / 1_000).toFixed(1)} s`;
    process.stdout.write(`${label}: ${text.join(', ')} MiB; ${others}\n`);
    return sizes.heap;
  }

  async stop(): Promise<void> {
    clearInterval(this.#sampler);
    this.client.close();
    await this.#cluster.kill(this.plan.id, 'SIGKILL');
    await this.#cluster.stop();
  }

  get #pid(): number {
    const { id } = this.plan;
    return must(this.#cluster.pidOf(id), `process of member ${id}`);
  }
}
