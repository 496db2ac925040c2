import { sleep } from '../../../test/kit/fixtures/waiting.ts';
import { quantile } from '../cluster/member-figures.ts';
import type { MeasuredMember } from './measured-member.ts';
import { NameUser } from './name-user.ts';

const samples = 60;
/** Concurrent names share log entries and flushes, which lets more of them fit into the processor budget. */
const lanes = 50;

/** Uses new names at a limited share of a core. Bounded lists fill in the first third; later growth is a leak. */
export async function soak(member: MeasuredMember, durationMs: number, cpuShare: number): Promise<void> {
  await member.restart(true);
  const user = new NameUser(member);
  const [startMs, startCpuMs] = [performance.now(), member.cpuMs];
  const elapsedMs = (): number => performance.now() - startMs;
  const heaps: number[] = [];
  let [names, failures] = [0, 0];
  const onFailure = (error: unknown): void => {
    if (failures++ < 20) process.stdout.write(`failed: ${String(error)}\n`);
  };
  while (elapsedMs() < durationMs) {
    if (member.cpuMs - startCpuMs > cpuShare * elapsedMs()) await sleep(100);
    else await Promise.all(Array.from({ length: lanes }, () => user.use(`n${names++}`).catch(onFailure)));
    if (elapsedMs() < ((heaps.length + 1) * durationMs) / samples) continue;
    await member.collectGarbage();
    heaps.push(
      await member.report(`soak, ${(elapsedMs() / 60_000).toFixed(1)} min, ${names} names, ${failures} failed`),
    );
  }
  user.close();
  const sixths = Array.from({ length: 6 }, (_, n) => heaps.slice((n * heaps.length) / 6, ((n + 1) * heaps.length) / 6));
  const medians = sixths.filter((part) => part.length > 0).map((part) => quantile(part, 0.5).toFixed(1));
  process.stdout.write(`median heap of each sixth of the soak: ${medians.join(', ')} MiB\n`);
  if (failures > 0) process.exitCode = 1;
}
