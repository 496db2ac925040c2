import type { NewCluster } from '../../server/backups/new-cluster.ts';
import type { MemberConfig } from '../../server/config/config.ts';
import { dateOf } from '../access/credential-text.ts';
import type { CliContext } from '../context.ts';
import { counted } from '../../base/text/quantities.ts';

/** Prints what the new cluster has, and how to start its members. */
export async function showRestored(
  { output }: CliContext,
  cluster: NewCluster,
  { dataDirectory, clientAddress: joinAddress, memberId }: MemberConfig,
): Promise<void> {
  const { contentOf } = await import('../../server/backups/restored-content.ts');
  const content = contentOf(cluster);
  const { omittedIds, removedIds } = cluster.members;
  const voters = cluster.members.voters.map(({ id }) => id);
  const learners = cluster.members.learners.map(({ id }) => id);
  if (output.format === 'json') {
    return output.json('rollcall.restored.v1', { ...content, joinAddress, voters, learners, removedIds });
  }
  const { clusterId, drains, formerFolder, instances, roles, services, tokens } = content;
  const rows = [
    ...tokens.map(({ expiresMs, id, name }) => ['token', name, `${id}, expires: ${dateOf(expiresMs)}`]),
    ...roles.map(({ identities, name }) => ['role', name, `for ${identities.join(', ')}`]),
    ...drains.map(({ namespace, reason, service, what }) => {
      return ['drain', `${namespace}/${service}`, reason === '' ? what : `${what}: ${reason}`];
    }),
  ];
  if (rows.length > 0) await output.table(['WHAT', 'NAME', 'DETAILS'], rows);
  const size = `${counted(instances, 'instance')} of ${counted(services, 'service')}`;
  output.message(`made cluster ${clusterId} in ${dataDirectory}, with ${size}`);
  if (formerFolder !== '') output.message(`the old contents of that directory were moved to ${formerFolder}`);
  if (removedIds.length > 0) output.message(`removed ids, which can never be used again: ${removedIds.join(', ')}`);
  const join = `rollcall serve --config FILE --join ${joinAddress}`;
  const lines = [
    ...voters.map((id) => `  on ${id}: ${join}`),
    ...learners.map((id) => `  on ${id}: ${join} --learner`),
  ];
  const then = lines.length === 0 ? '' : ' Then start the others, each with its own file and an empty data directory:';
  output.message('Run this command on one member only: each run makes a separate cluster.');
  output.message(`Start ${memberId}.${then}`);
  for (const line of lines) output.message(line);
  if (omittedIds.length > 0) {
    output.message(`The former cluster also had ${omittedIds.join(', ')}. To add a member: ${join}`);
  }
}

/** Summarizes the size of the state to restore. */
export function sizeOf(registry: NewCluster['registry']): string {
  const { instances, services } = registry.counts();
  return `${counted(instances, 'instance')} of ${counted(services, 'service')}`;
}
