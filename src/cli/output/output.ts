import type { Writable } from 'node:stream';
import { printable, printableJson } from '../../base/text/printable.ts';
import { withoutCredentials } from '../../base/text/secret-text.ts';
import type { JsonDocumentName, JsonFields } from './json-documents.ts';
import { namesOf } from './names.ts';
import { yamlText } from './yaml-text.ts';

/** The values of --output. */
export const outputFormats = ['table', 'wide', 'json', 'yaml', 'name'] as const;
export type OutputFormat = (typeof outputFormats)[number];

export interface OutputOptions {
  readonly stdout: Writable;
  readonly stderr: Writable;
  readonly format: OutputFormat;
  /** How the user started this program. Advice uses the same name. */
  readonly programName: string;
}

/** A column of a table that has more columns with --wide. */
export interface Column<T> {
  readonly title: string;
  readonly cell: (row: T) => string;
  /** Only with --wide: otherwise a table with ordinary names fits 80 characters. */
  readonly wide?: true;
}

/** The description of --wide. */
export const wideText = 'show all columns, even if they need more than 80 characters';

/** The output of a command: data on standard output, messages on standard error. */
export class Output {
  readonly #stdout: Writable;
  readonly #stderr: Writable;
  readonly #programName: string;
  /** What a command must produce. YAML and names are made from its JSON document. */
  readonly format: 'table' | 'json';
  /** What the user asked for. */
  readonly wanted: OutputFormat;

  constructor({ stdout, stderr, format, programName }: OutputOptions) {
    this.#stdout = stdout;
    this.#stderr = stderr;
    this.#programName = programName;
    this.format = format === 'table' || format === 'wide' ? 'table' : 'json';
    this.wanted = format;
  }

  /** Writes lines with backpressure: a slow reader slows the command instead of filling memory. */
  async lines(lines: readonly string[]): Promise<void> {
    if (lines.length > 0) await this.data(`${lines.join('\n')}\n`);
  }

  /** Like `lines`, for raw data. */
  async data(data: string | Uint8Array): Promise<void> {
    if (this.#stdout.destroyed || this.#stdout.write(data)) return;
    await new Promise<void>((resolve) => {
      const done = (): void => {
        this.#stdout.off('drain', done);
        this.#stdout.off('close', done);
        this.#stdout.off('error', done);
        resolve();
      };
      this.#stdout.on('drain', done);
      this.#stdout.on('close', done);
      this.#stdout.on('error', done);
    });
  }

  /** Whether standard output is a terminal, which interprets control characters. */
  get isTerminal(): boolean {
    return 'isTTY' in this.#stdout && this.#stdout.isTTY === true;
  }

  /** One document, the name of its schema first: a line of JSON, or what --output makes of it. */
  json<N extends JsonDocumentName>(schema: N, fields: JsonFields<N>): Promise<void> {
    const names = this.wanted === 'name' ? namesOf(schema, fields) : undefined;
    return this.lines(names?.map(printable) ?? [this.#documentText(schema, fields)]);
  }

  /** Writes an error as one document to standard error. */
  jsonError(error: JsonFields<'rollcall.error.v1'>): void {
    const fields = { ...error, message: withoutCredentials(error.message), hint: withoutCredentials(error.hint) };
    if (!this.#stderr.destroyed) this.#stderr.write(`${this.#documentText('rollcall.error.v1', fields)}\n`);
  }

  #documentText<N extends JsonDocumentName>(schema: N, fields: JsonFields<N>): string {
    const json = jsonLine(schema, fields);
    return this.wanted === 'yaml' ? yamlText(json) : json;
  }

  table(header: readonly string[], rows: readonly (readonly string[])[]): Promise<void> {
    return this.lines(tableLines(header, rows));
  }

  columns<T>(columns: readonly Column<T>[], rows: readonly T[], isWide: boolean): Promise<void> {
    const shown = columns.filter(({ wide }) => isWide || wide !== true);
    return this.table(
      shown.map(({ title }) => title),
      rows.map((row) => shown.map(({ cell }) => cell(row))),
    );
  }

  /**
   * Writes one line to standard error, after applying `advice`. The output stays on one line even if the text has line
   * breaks.
   */
  message(text: string): void {
    if (!this.#stderr.destroyed) this.#stderr.write(`${printable(withoutCredentials(this.advice(text)))}\n`);
  }

  /** Rewrites commands in backticks to match how the user invoked the program, such as `npx rollcall`. */
  advice(text: string): string {
    return text.replace(/`rollcall (?=([^`]*))/g, (_, rest: string) => {
      // These name their context themselves.
      if (/^(?:context|login [^-<])|--help$/.test(rest)) return `\`${this.#programName.replace(/ --.*/s, '')} `;
      const hasNamespace = /(?:^| )--namespace /.test(rest);
      return `\`${hasNamespace ? this.#programName.replace(/ --namespace .*/s, '') : this.#programName} `;
    });
  }
}

/** Serializes a document as one line, without the newline. */
export function jsonLine<N extends JsonDocumentName>(schema: N, fields: JsonFields<N>): string {
  return printableJson(JSON.stringify({ schema, ...fields }));
}

/** Columns two spaces apart, as wide as their widest cell. */
export function tableLines(header: readonly string[], rows: readonly (readonly string[])[]): string[] {
  const cells = [header, ...rows].map((row) => row.map((cell) => printable(cell === '' ? '-' : cell)));
  const widths = header.map((_, column) => cells.reduce((max, row) => Math.max(max, row[column]?.length ?? 0), 0));
  return cells.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join('  ')
      .trimEnd(),
  );
}
