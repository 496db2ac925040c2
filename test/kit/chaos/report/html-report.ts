import type { FaultResult, RunResult } from '../run/types.ts';
import type { KindSummary, Summary } from './summary.ts';
import { verdictLine } from './text-report.ts';

const width = 1_000;
const height = 120;
const labelHeight = 14;

/** Renders a self-contained page with the overall result, the write downtime and a chart of each run. */
export function htmlReport(summary: Summary, results: readonly RunResult[], command: string): string {
  return `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><title>Rollcall under faults</title><style>${style}</style></head><body>
<h1>Rollcall under faults</h1>
<p class="${summary.isGood ? 'good' : 'bad'}">${escaped(verdictLine(summary))}</p>
<p><code>${escaped(command)}</code></p>
<h2>How long no write was acknowledged</h2>
${unavailability(summary.kinds)}
<h2>Runs</h2>
<p>Operations in each tenth of a second: <b class="ok">answered</b>, <b class="failed">failed</b>,
<b class="unknown">outcome unknown</b>. Grey is the time of a fault; the line below it is the longest time without an
acknowledged write.</p>
${results.map(runSection).join('\n')}
</body></html>
`;
}

const style = `
body { font: 15px/1.5 system-ui, sans-serif; max-width: 1040px; margin: 2em auto; padding: 0 1em; color: #222 }
h3 { margin-bottom: 0 } svg { width: 100%; height: auto; background: #fafafa; border: 1px solid #ddd }
td, th { padding: 2px 10px; text-align: right } td:first-child, th:first-child { text-align: left }
table { border-collapse: collapse } tr { border-bottom: 1px solid #eee }
.good { color: #17703a; font-weight: bold } .bad { color: #b3261e; font-weight: bold }
.ok { color: #2b7bba } .failed { color: #e08a00 } .unknown { color: #b3261e } text { font-size: 10px }
pre { white-space: pre-wrap; background: #fdecea; padding: 8px }
`;

function unavailability(kinds: readonly KindSummary[]): string {
  const most = Math.max(1, ...kinds.map(({ unavailableMs }) => unavailableMs.p99));
  const rows = kinds.map(({ name, count, unavailableMs, recoveryMs }) => {
    const bar = (ms: number, color: string): string =>
      `<rect width="${((ms / most) * 300).toFixed(1)}" height="10" fill="${color}"/>`;
    const bars = bar(unavailableMs.p99, '#f3c4a0') + bar(unavailableMs.p50, '#d9652b');
    const picture = `<svg viewBox="0 0 300 10" style="width:300px;border:0">${bars}</svg>`;
    const cells = [count, unavailableMs.p50, unavailableMs.p99, recoveryMs.p50, recoveryMs.p99];
    return `<tr><td>${escaped(name)}</td>${cells.map((cell) => `<td>${cell}</td>`).join('')}<td>${picture}</td></tr>`;
  });
  const headings = ['fault', 'times', 'p50 ms', 'p99 ms', 'well again p50 ms', 'p99 ms', ''];
  return `<table><tr>${headings.map((text) => `<th>${text}</th>`).join('')}</tr>${rows.join('')}</table>`;
}

function runSection(result: RunResult): string {
  const { plan, place, faults, violations, voidBecause, undecided } = result;
  const problems = [
    ...(voidBecause === '' ? [] : [`VOID: ${voidBecause}`]),
    ...violations.map(({ checker, text }) => `${checker}: ${text}`),
    ...(undecided === '' ? [] : [`no order decided: ${undecided}`]),
  ];
  const told = faults.map(
    ({ name, text, unavailableMs, recoveryMs, evidence }) =>
      `<li><b>${escaped(name)}</b>: ${escaped(text)}; ${Math.round(unavailableMs)} ms without a write, well ` +
      `${Math.round(recoveryMs)} ms after the heal. <i>${escaped(evidence)}</i></li>`,
  );
  return `<h3>Run ${plan.seed}: ${plan.members} members, ${place}</h3>
${picture(result)}
<ol>${told.join('')}</ol>
${problems.length === 0 ? '' : `<pre>${escaped(problems.join('\n'))}</pre>`}`;
}

function picture({ slices, faults, durationMs }: RunResult): string {
  const most = Math.max(1, ...slices.map(({ ok, failed, unknown }) => ok + failed + unknown));
  const x = (ms: number): string => ((ms / durationMs) * width).toFixed(1);
  const barWidth = Math.max(0.5, (100 / durationMs) * width).toFixed(2);
  const bars = slices.map(({ atMs, ok, failed, unknown }) => {
    let top = height;
    const bar = (count: number, color: string): string => {
      const tall = (count / most) * height;
      top -= tall;
      const at = `x="${x(atMs)}" y="${top.toFixed(1)}"`;
      return count === 0 ? '' : `<rect ${at} width="${barWidth}" height="${tall.toFixed(1)}" fill="${color}"/>`;
    };
    return bar(ok, '#2b7bba') + bar(failed, '#e08a00') + bar(unknown, '#b3261e');
  });
  const box = `0 ${-labelHeight} ${width} ${height + 2 * labelHeight}`;
  return `<svg viewBox="${box}">${faults.map((fault) => span(fault, x)).join('')}${bars.join('')}</svg>`;
}

function span(
  { name, beginMs, healMs, unavailableFromMs, unavailableMs }: FaultResult,
  x: (ms: number) => string,
): string {
  const wide = (Number(x(healMs)) - Number(x(beginMs))).toFixed(1);
  return (
    `<rect x="${x(beginMs)}" y="0" width="${wide}" height="${height}" fill="#ddd"/>` +
    `<rect x="${x(unavailableFromMs)}" y="${height + 4}" width="${x(unavailableMs)}" height="3" fill="#b3261e"/>` +
    `<text x="${x(beginMs)}" y="-3">${escaped(name)}</text>`
  );
}

function escaped(text: string): string {
  return text.replace(/&/g, '&amp;').replace(/</g, '&lt;').replace(/>/g, '&gt;').replace(/"/g, '&quot;');
}
