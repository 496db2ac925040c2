import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import type { JsonFields } from '../output/json-documents.ts';
import { isOverdue, reviewText } from '../output/route-text.ts';
import { serviceText } from '../registry/policy-list.ts';

/** Something that an operator should look at, though the cluster is well. */
export type Note = JsonFields<'rollcall.status.v1'>['notes'][number];

/** Finds none if the members are too old for the question, or refuse it. */
export async function notesOf(client: RollcallClient, signal: AbortSignal, nowMs: number): Promise<Note[]> {
  try {
    const { policies } = await client.listPolicies({ consistency: 'stale', signal });
    return policies
      .filter((policy) => isOverdue(policy, nowMs))
      .map((policy) => {
        const { namespace, service } = policy;
        const command = `rollcall route ${service}${namespace === 'default' ? '' : ` --namespace ${namespace}`}`;
        const message = `the route of ${serviceText(policy)} is ${reviewText(policy, nowMs)}, and still in force`;
        return {
          kind: 'route-overdue',
          message,
          next: `look at it with \`${command}\`; then set it again, or remove it`,
        };
      });
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return [];
  }
}
