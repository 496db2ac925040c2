import { isatty } from 'node:tty';
import type { Logger } from 'pino';
import { pino, stdTimeFunctions } from 'pino';
import { prettyFactory } from 'pino-pretty';
import type { Clock } from '../../base/clock.ts';
import { printable, printableJson } from '../../base/text/printable.ts';
import type { LogDestination } from './log-destination.ts';
import { openLogDestination } from './log-destination.ts';

export type { Logger };

export interface LogOptions {
  readonly level: 'debug' | 'info' | 'warn' | 'error';
  /** auto: pretty on a terminal, otherwise json. */
  readonly format: 'auto' | 'json' | 'pretty';
  /** False disables colours even on a terminal. */
  readonly colours?: boolean;
  /** Added to every line as `member`. */
  readonly memberId: string;
  readonly clock: Clock;
  /** Default 1, standard output. */
  readonly descriptor?: 1 | 2;
  /** Overrides `descriptor`. */
  readonly destination?: LogDestination;
}

export interface Log {
  readonly logger: Logger;
  /** Number of lines dropped because the reader stalled and the buffer was full. */
  droppedLines(): number;
  /** Resolves when all is written, at the latest after `graceMs`. Call it before the process exits. */
  close(graceMs: number): Promise<void>;
}

/** Fields with client data, which are redacted whatever object contains them. */
const clientFields = ['metadata', 'spec', 'tags', 'token', 'authorization'];

/**
 * Opens the process log: one JSON object per line with `time` (ISO 8601, UTC), `level` (a word), `member` and `msg`, or
 * a pretty-printed equivalent. Never blocks on a stalled reader: see LogDestination.
 */
export function openLog(options: LogOptions): Log {
  const { colours = true, descriptor = 1 } = options;
  const target = options.destination ?? openLogDestination(descriptor, options.clock);
  const stream = isPretty(options.format, descriptor)
    ? prettyOver(target, colours && isatty(descriptor))
    : { write: (line: string) => target.write(printableJson(line)) };
  const logger = pino(
    {
      level: options.level,
      base: { member: options.memberId },
      timestamp: stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
      redact: { paths: clientFields.flatMap((name) => [name, `*.${name}`]), censor: '***' },
    },
    stream,
  );
  return {
    logger,
    droppedLines: () => target.droppedLines,
    close: (graceMs) => target.close(graceMs),
  };
}

function isPretty(format: LogOptions['format'], descriptor: 1 | 2): boolean {
  return format === 'auto' ? isatty(descriptor) : format === 'pretty';
}

function prettyOver(target: LogDestination, colorize: boolean): { write(line: string): void } {
  const pretty = prettyFactory({
    colorize,
    translateTime: 'SYS:HH:MM:ss.l',
    ignore: 'member',
    messageFormat: '{member}: {msg}',
    singleLine: true,
  });
  return {
    write: (line) => {
      const { caller, ...fields } = JSON.parse(line, shown) as Record<string, unknown>;
      // pino-pretty treats `caller` as a source location and prints it before the message.
      target.write(pretty(caller === undefined ? fields : { ...fields, from: caller }));
    },
  };
}

/** Escapes untrusted strings for display. Stack traces keep their line breaks. */
function shown(key: string, value: unknown): unknown {
  if (typeof value !== 'string') return value;
  return key === 'stack' ? value.split('\n').map(printable).join('\n') : printable(value);
}
