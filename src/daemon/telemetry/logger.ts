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
  /** False: none, also on a terminal. */
  readonly colours?: boolean;
  /** Goes with every line as `member`. */
  readonly memberId: string;
  readonly clock: Clock;
  /** Default 1, standard output. */
  readonly descriptor?: 1 | 2;
  /** In place of a descriptor. */
  readonly destination?: LogDestination;
}

export interface Log {
  readonly logger: Logger;
  /** Lines that found no room because their reader had stopped. */
  droppedLines(): number;
  /** Resolves when all is written, at the latest after `graceMs`. Call it before the process exits. */
  close(graceMs: number): Promise<void>;
}

/** What a client put into a registration is never logged, whatever object it comes in. */
const clientFields = ['metadata', 'spec', 'tags', 'token', 'authorization'];

/**
 * The log of a process: one JSON object a line with `time` (ISO 8601, UTC), `level` (a word), `member` and `msg`, or
 * the same for people. Never blocks on a reader that has stopped: see LogDestination.
 */
export function openLog(options: LogOptions): Log {
  const { colours = true, descriptor = 1 } = options;
  const target = options.destination ?? openLogDestination(descriptor, options.clock);
  const stream = isPretty(options.format, descriptor)
    ? prettyOver(target, colours && isTerminal(descriptor))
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
  return format === 'auto' ? isTerminal(descriptor) : format === 'pretty';
}

function isTerminal(descriptor: 1 | 2): boolean {
  return (descriptor === 1 ? process.stdout : process.stderr).isTTY;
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
      // pino-pretty takes that name for a place in the source, and puts it before the message.
      target.write(pretty(caller === undefined ? fields : { ...fields, from: caller }));
    },
  };
}

/** Texts of others, as they may be put before people; a stack keeps its lines. */
function shown(key: string, value: unknown): unknown {
  if (typeof value !== 'string') return value;
  return key === 'stack' ? value.split('\n').map(printable).join('\n') : printable(value);
}
