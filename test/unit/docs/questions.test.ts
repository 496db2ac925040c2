// What readers ask, and where the answer is. Each must be one click from the README.
import { expect, it } from 'vitest';
import { readText } from '../../kit/project/project.ts';

const links = [...readText('README.md').matchAll(/\]\(([^)]+)\)/g)].map(([, target]) => target);

/** The whole page, or the section of the anchor with all that is below it. */
function textAt(target: string): string {
  const [path = '', anchor] = target.split('#');
  const anchorOf = (section: string): string =>
    (section.split('\n', 1)[0] ?? '')
      .toLowerCase()
      .replace(/[^\w -]/g, '')
      .replaceAll(' ', '-');
  const page = readText(path);
  return anchor === undefined ? page : (page.split(/^## /m).find((section) => anchorOf(section) === anchor) ?? '');
}

it.each([
  ['How do I install it in my project?', 'docs/install.md', 'npm install'],
  ['How do I call this from Spring Boot?', 'docs/spring-boot.md', 'spring'],
  ['Why did my call fail?', 'docs/why-did-my-call-fail.md', 'ClientError'],
  ['What if the registry is down?', 'docs/find-and-call.md#what-if-the-registry-is-down', 'instances'],
  ['How do I move from Consul?', 'docs/move.md', 'rollcall sync'],
  ['RollcallNoLeader fires. What now?', 'docs/operating/alerts.md', 'RollcallNoLeader'],
  ['Two of three machines are gone.', 'docs/operating/disaster.md#two-of-three-machines-are-gone', 'cluster recover'],
  ['How do I back up?', 'docs/operating/backup.md', 'snapshot save'],
  ['Are my services still registered?', 'docs/operating/disaster.md#all-members-were-down', 'time to live'],
  ['What must I monitor?', 'docs/operating/metrics.md#what-to-monitor', 'alerts.yaml'],
  ['Where is the code for X?', 'docs/ARCHITECTURE.md', 'state-machine'],
  ['Which tests do I run?', 'docs/HACKING.md#tests', 'ROLLCALL_EFFORT'],
  ['How do I add a command?', 'docs/HACKING.md#add-a-command', 'src/cli/commands.ts'],
  ['Where do I report a fault?', 'CONTRIBUTING.md#report-a-fault', 'rollcall --version'],
  ['Where do I propose a change?', 'CONTRIBUTING.md#propose-a-change', 'pull request'],
  ['What is wanted next?', 'CONTRIBUTING.md#what-is-wanted-next', 'macOS'],
])('%s', (_question, target, answer) => {
  expect(links).toContain(target);
  expect(textAt(target)).toContain(answer);
});
