// What a problem advises, with its names in the commands.
import { descriptionOf } from '../../domain/problems/kinds.ts';
import { namesOf } from '../../domain/service-target.ts';
import { quoteIfNeeded } from '../../format/shell-quote.ts';
import { type Finding, hasCause } from './finding.ts';

export function plainStep(of: Finding): string {
  if (of.suspectsVersion) return rollBack(of);
  if (of.lost)
    return nextStep(of, `${descriptionOf(of.kind).next}; if it is retired: \`rollcall drain SERVICE --all --force\``);
  if (!hasCause(of, 'unregistered')) return nextStep(of);
  return nextStep(of, 'see who calls it: `rollcall map SERVICE`; if the name is right, `rollcall history SERVICE`');
}

export function rollBack(of: Finding): string {
  return nextStep(of, 'repair that version, or take its calls away: `rollcall drain SERVICE --version VERSION`');
}

export function checkHost(host: string): string {
  return `check that machine: \`rollcall hosts ${quoteIfNeeded(host)}\`; if it is at fault, take its calls away: \`rollcall drain --host ${quoteIfNeeded(host)}\``;
}

/** Backticks would make a part of a name look like a command. */
export function outsideCommand(name: string): string {
  return name.replaceAll('`', "'");
}

export function repairNode(name: string): string {
  return `repair the node or its check; \`GET /v1/health/node/${name.replaceAll('`', '%60')}\` of Consul's API shows the checks`;
}

export function nextStep(
  { instance, kind, member, target, version }: Finding,
  text: string = descriptionOf(kind).next,
): string {
  const { namespace, service } = namesOf(target);
  const values: Readonly<Record<string, string>> = {
    ...(target !== '' && { SERVICE: namespace === 'default' ? service : `${service} --namespace ${namespace}` }),
    ID: quoteIfNeeded(instance),
    VERSION: quoteIfNeeded(version),
    MEMBER: quoteIfNeeded(member),
  };
  return text.replace(/\b[A-Z]+\b/g, (word) => values[word] ?? word);
}
