import type { Command } from 'commander';
import { checkInstanceId, checkNamespace } from '../../client/input-checks.ts';
import { type CliIo, typedName } from '../context.ts';
import { inNamespace } from './all-namespaces.ts';
import { contextOf, withRetryNotices } from '../context.ts';
import { checkAsMember, checkGivenService } from './instance-options.ts';
import { originsOf } from '../sync/copy-notes.ts';
import { parseInteger, single } from '../values.ts';
import { writtenBy } from '../output/written-by.ts';
import { checkReason } from '../../domain/limits/field-checks.ts';
import { warnOfNoMatch } from '../drain/drain-effect.ts';

const examples = `
Examples:
  rollcall deregister web --id web-1
  rollcall deregister web --id web-1 --reason "host is being replaced"
  rollcall deregister web --id web-1 --incarnation 17 --dry-run`;

interface DeregisterFlags {
  readonly id: string;
  readonly incarnation?: number;
  readonly reason?: string;
  readonly dryRun?: true;
}

export function addDeregisterCommand(program: Command, io: CliIo): void {
  program
    .command('deregister <service>')
    .summary('remove an instance')
    .description('Removes an instance. If it is not registered, says so and still succeeds.')
    .requiredOption('--id <id>', 'id of the instance', single)
    .option(
      '--incarnation <number>',
      'remove only this incarnation; fail if another is registered (exit code 6)',
      (text) => parseInteger(text, 1),
    )
    .option('--reason <text>', 'reason for the change, shown to watchers')
    .option('--dry-run', 'check the arguments and print the request, but do not send it')
    .addHelpText('after', examples)
    .action(async (service: string, flags: DeregisterFlags, command: Command) => {
      const context = contextOf(command, io);
      const { output, namespace } = context;
      checkNamespace('namespace', namespace);
      checkGivenService(service);
      checkInstanceId('id', flags.id);
      const { id, incarnation = 0, reason = '' } = flags;
      checkAsMember(() => checkReason('reason', reason));
      const request = { namespace, service, id, incarnation, reason };
      if (flags.dryRun === true) {
        await output.json('rollcall.deregister-request.v1', { dryRun: true, ...request });
        return;
      }
      const [[origin], { existed, header }] = await withRetryNotices(context, async (client) => {
        // Ids of synced copies contain '@'. Other instances need no extra request.
        const origins = id.includes('@') ? await originsOf(client, request, { id }) : [];
        const result = await client.deregister(request);
        if (!result.existed) await warnOfNoMatch(client, context, service, { id });
        return [origins, result] as const;
      });
      const name = `${typedName(context, service)}/${id}`;
      if (origin !== undefined)
        output.message(`it is a copy, which a sync makes again; remove the original: ${origin}`);
      if (output.format === 'json') {
        await output.json('rollcall.deregister.v1', { namespace, service, id, existed, ...writtenBy(header) });
      } else if (existed) await output.lines([`deregistered ${name}: revision ${header.revision}`]);
      if (!existed) output.message(`${name} was not registered; nothing changed${inNamespace(namespace)}`);
    });
}
