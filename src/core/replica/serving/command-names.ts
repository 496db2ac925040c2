import type { TableHistory } from '../../state-machine/interfaces.ts';
import type { CommandBody } from '../../state-machine/types.ts';

/** The fields of commands that name a record. Other fields may hold values, which must not appear in a log file. */
const nameFields = ['namespace', 'service', 'id', 'key', 'name', 'leaseId', 'sessionId'] as const;
const textLengthMax = 2_000;

/** The kind of a command, and its table if it has one. */
export function kindOf(body: CommandBody): string {
  return body.kind === 'change-table' ? `${body.kind} ${body.table}` : body.kind;
}

/** Describes the records that a command changes, such as `default/web/web-1` or `default, delete web/timeout`. */
export function namesOf(body: CommandBody, table: (name: string) => TableHistory): string {
  const { kind: _kind, ...content } = body;
  const found = body.kind === 'change-table' ? table(body.table).readCommand(body.command) : content;
  const text = namesIn(found).join(', ');
  return text.length <= textLengthMax ? text : `${text.slice(0, textLengthMax)}...`;
}

function namesIn(value: unknown): string[] {
  if (Array.isArray(value)) return value.flatMap(namesIn);
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return [];
  const fields = value as Readonly<Record<string, unknown>>;
  const own = nameFields.flatMap((field) => {
    const name = fields[field];
    return typeof name === 'string' || typeof name === 'number' ? [String(name)] : [];
  });
  const kind = typeof fields['kind'] === 'string' ? `${fields['kind']} ` : '';
  return [...(own.length === 0 ? [] : [kind + own.join('/')]), ...Object.values(fields).flatMap(namesIn)];
}
