import { ArrowDown, ArrowUp } from 'lucide-preact';
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { errorTone, type Figures, latencyTone, type Tone } from '../data/calls.ts';
import { useParameter } from '../data/route.ts';
import { latencyText, numberText, percentText, rateText } from '../data/text.ts';

export interface Column<Row> {
  readonly title: string;
  readonly cell: (row: Row) => ComponentChildren;
  readonly sortBy?: (row: Row) => number | string;
  /** Its name in the URL. Default: the title in lower case. */
  readonly sortName?: string;
  /** Aligned right, and sorted with the largest first. */
  readonly isNumber?: boolean;
  /** Hidden on narrow screens. */
  readonly isOptional?: boolean;
}

interface TableProps<Row> {
  readonly label: string;
  readonly rows: readonly Row[];
  readonly columns: readonly Column<Row>[];
  readonly keyOf: (row: Row) => string;
  readonly empty: string;
  /** The main table of a view keeps its order and page in the URL. */
  readonly isMain?: boolean;
  readonly pageSize?: number;
}

export const collator = new Intl.Collator('en', { numeric: true });

/** A table with pages. Arrow keys move between the links of its rows. */
export function Table<Row>({ columns, empty, isMain = false, keyOf, label, pageSize = 50, rows }: TableProps<Row>) {
  const [sort, setSort] = useSetting('sort', isMain);
  const [pageText, setPage] = useSetting('page', isMain);
  if (rows.length === 0) return <p class="empty">{empty}</p>;
  const sign = sort.startsWith('-') ? -1 : 1;
  const nameOf = ({ sortName, title }: Column<Row>): string => sortName ?? title.toLowerCase();
  const sorted = columns.find((column) => nameOf(column) === sort.replace(/^-/, ''));
  const { sortBy } = sorted ?? {};
  const ordered = sortBy ? rows.toSorted((a, b) => sign * compare(sortBy(a), sortBy(b))) : rows;
  const pages = Math.ceil(rows.length / pageSize);
  const page = Math.max(1, Math.min(Number.parseInt(pageText, 10) || 1, pages));
  const first = (page - 1) * pageSize;
  const classOf = ({ isNumber, isOptional }: Column<Row>): string =>
    `${isNumber ? 'number' : ''} ${isOptional ? 'optional' : ''}`;
  const toggle = (column: Column<Row>): void =>
    setSort(`${(column === sorted ? sign === 1 : column.isNumber) ? '-' : ''}${nameOf(column)}`);
  const [direction, Arrow] = sign === 1 ? (['ascending', ArrowUp] as const) : (['descending', ArrowDown] as const);
  return (
    <>
      <div class="scroll" tabIndex={0}>
        <table aria-label={label} onKeyDown={moveFocus}>
          <thead>
            <tr>
              {columns.map((column) => (
                <th key={column.title} class={classOf(column)} aria-sort={column === sorted ? direction : undefined}>
                  {column.sortBy ? (
                    <button type="button" class="plain" onClick={() => toggle(column)}>
                      {column.title}
                      {column === sorted && <Arrow aria-hidden="true" />}
                    </button>
                  ) : (
                    column.title
                  )}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {ordered.slice(first, first + pageSize).map((row) => (
              <tr key={keyOf(row)}>
                {columns.map((column) => (
                  <td key={column.title} class={classOf(column)}>
                    {column.cell(row) || <span class="quiet">–</span>}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {pages > 1 && (
        <div class="card-foot">
          <span>
            {numberText(first + 1)}–{numberText(Math.min(first + pageSize, rows.length))} of {numberText(rows.length)}
          </span>
          <button type="button" disabled={page === 1} onClick={() => setPage(`${page - 1}`)}>
            Previous
          </button>
          <button type="button" disabled={page === pages} onClick={() => setPage(`${page + 1}`)}>
            Next
          </button>
        </div>
      )}
    </>
  );
}

function useSetting(name: string, isInUrl: boolean): readonly [string, (value: string) => void] {
  const [inUrl, local] = [useParameter(name), useState('')];
  return isInUrl ? inUrl : local;
}

function compare(a: number | string, b: number | string): number {
  return typeof a === 'number' ? a - Number(b) : collator.compare(a, String(b));
}

function moveFocus(event: KeyboardEvent): void {
  const row = event.target instanceof HTMLAnchorElement ? event.target.closest('tr') : null;
  const next = { ArrowDown: row?.nextElementSibling, ArrowUp: row?.previousElementSibling }[event.key];
  if (!next) return;
  event.preventDefault();
  next.querySelector('a')?.focus();
}

interface Measured {
  readonly figures: Figures | undefined;
}

function figureColumn(
  title: string,
  field: keyof Figures,
  format: (value: number) => string,
  toneOf?: (figures: Figures) => Tone,
): Column<Measured> {
  return {
    title,
    isNumber: true,
    isOptional: toneOf === undefined,
    sortBy: ({ figures }) => figures?.[field] ?? -1,
    cell: ({ figures }) => figures && <span class={`figure ${toneOf?.(figures) ?? ''}`}>{format(figures[field])}</span>,
  };
}

export const latencyColumn: Column<Measured> = figureColumn('Latency', 'meanMs', latencyText, latencyTone);

export const figureColumns: readonly Column<Measured>[] = [
  figureColumn('Calls', 'perSecond', rateText),
  figureColumn('Errors', 'errorRatio', percentText, errorTone),
  latencyColumn,
];
