import type { Command } from 'commander';
import { printable } from '../../base/text/printable.ts';
import type { ConfigEntry } from '../../client/config/config-types.ts';
import { entryFields, revealText, shareText, valueText } from './config-text.ts';
import { type CliIo, contextOf, silentMs, withClient } from '../context.ts';
import { retryNotice, failureSummary } from '../output/retry-text.ts';
import { unlessAborted } from '../unless-aborted.ts';

interface WatchFlags {
  readonly reveal?: true;
}

export function addConfigWatch(config: Command, io: CliIo): void {
  config
    .command('watch [prefix]')
    .summary('print key changes as they happen')
    .description(
      'Prints the keys that begin with a prefix, or all keys, and then every change until Ctrl-C. If the connection ' +
        'breaks, continues on another member. With --output json, prints one line per change.',
    )
    .option('--reveal', revealText)
    .addHelpText(
      'after',
      `
Examples:
  rollcall config watch web/
  rollcall config watch web/ --output json | jq -c '.changed[]'`,
    )
    .action(async (prefix: string | undefined, { reveal }: WatchFlags, command: Command) => {
      const context = contextOf(command, io);
      const { namespace, output } = context;
      const signal = AbortSignal.any([io.interrupted(), io.readerGone()]);
      const startedMs = performance.now();
      let isBegun = false;
      let isReported = false;
      await withClient(
        context,
        async (client) => {
          const onInterrupted = (error: Parameters<typeof failureSummary>[0]): void => {
            // Routine with a renewed token. Otherwise the next attempt fails with the cause.
            if (error.reason === 'RIGHTS_CHANGED') return;
            // Report once per disconnection, not once per attempt.
            if (isReported || (!isBegun && performance.now() - startedMs < silentMs)) return;
            isReported = true;
            output.message(isBegun ? `${failureSummary(error)}; continuing on another member` : retryNotice(error));
          };
          const changes = client.config.watch({
            namespace,
            prefix: prefix ?? '',
            allowWithheld: !reveal,
            signal,
            onInterrupted,
          });
          for await (const { changed, header, revision } of changes) {
            const { clusterId } = header;
            const shown = changed.map((entry) => entryFields(entry, reveal));
            await unlessAborted(signal, () =>
              output.format === 'json'
                ? output.json('rollcall.config-watch.v1', { revision, clusterId, changed: shown })
                : output.lines(changed.map((entry) => changeLine(entry, reveal, isBegun))),
            );
            isBegun = true;
            isReported = false;
          }
        },
        { isLongRunning: true },
      );
    });
}

/** Formats one key: no sign in the initial snapshot; then `+` created, `~` changed, `-` deleted. */
function changeLine(entry: ConfigEntry, reveal: boolean | undefined, isChange: boolean): string {
  const { createRevision, deleted, key, modifyRevision, version } = entry;
  const sign = !isChange ? ' ' : deleted ? '-' : createRevision === modifyRevision ? '+' : '~';
  const value = deleted ? '' : ` = ${valueText(entry, reveal, true)}${shareText(entry)}`;
  return printable(`${sign} ${key}${value}  (version ${version}, revision ${modifyRevision})`);
}
