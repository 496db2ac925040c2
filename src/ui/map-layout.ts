// Lays out the map's nodes and edges in columns, with callers to the left of their targets.

export interface Link {
  readonly from: string;
  readonly to: string;
}

/** A node, or the gap through which an edge passes a column. */
interface Slot {
  column: number;
  /** The vertical centre. */
  y: number;
  /** The reserved height. */
  readonly room: number;
  readonly neighbours: Slot[];
}

export interface Layout {
  readonly width: number;
  readonly height: number;
  /** Top left corners, column by column. */
  readonly boxes: readonly { readonly name: string; readonly x: number; readonly y: number }[];
  /** SVG paths, in the order of the links. */
  readonly paths: readonly { readonly line: string; readonly head: string }[];
}

export const boxWidth = 208;
export const boxHeight = 56;
const gap = 64;
const margin = 32;
const sweeps = 12;
/** More would not fit a window; longer call chains wrap to the left. */
const columnsMax = 5;
/** Disconnected components are placed side by side, up to this many columns in total. */
const shelfColumns = 4;

/** Links must connect the given names. The component with the first name is placed on top. */
export function layOut(names: readonly string[], links: readonly Link[]): Layout {
  const nodes = new Map<string, Slot>();
  // Callers are placed first. A cycle ends at the node that is being placed, so one of its edges points back.
  const nodeOf = (name: string): Slot => {
    let node = nodes.get(name);
    if (node === undefined) {
      node = { column: -1, y: 0, room: boxHeight + 26, neighbours: [] };
      nodes.set(name, node);
      node.column =
        Math.max(0, ...links.map(({ from, to }) => (to === name ? nodeOf(from).column + 1 : 0))) % columnsMax;
    }
    return node;
  };
  // Start farthest from the entry points, so that a cycle's back edge is the one pointing towards them.
  const reached = new Set(names.filter((name) => links.every(({ to }) => to !== name)));
  for (const name of reached) for (const { from, to } of links) if (from === name) reached.add(to);
  for (const name of [...reached].reverse()) nodeOf(name);
  const slots = names.map(nodeOf);
  const ways = links.map(({ from, to }) => {
    const end = nodeOf(to);
    let last = nodeOf(from);
    const way = [last];
    while (last !== end) {
      const column = last.column + Math.sign(end.column - last.column);
      const next: Slot = column === end.column ? end : { column, y: 0, room: 22, neighbours: [] };
      if (next !== end) slots.push(next);
      last.neighbours.push(next);
      next.neighbours.push(last);
      way.push(next);
      last = next;
    }
    return way;
  });
  arrange(slots);
  return {
    width: columnsOf(slots) * (boxWidth + gap) - gap + 2 * margin,
    height: bottomOf(slots) + margin / 2,
    boxes: [...nodes]
      .map(([name, node]) => ({ name, x: leftOf(node), y: node.y - boxHeight / 2 }))
      .sort((a, b) => a.x - b.x || a.y - b.y),
    paths: ways.map(pathOf),
  };
}

/** Lays out each connected component in its own area. */
function arrange(slots: readonly Slot[]): void {
  const placed: Slot[] = [];
  let shelf = margin / 2;
  let used = 0;
  for (const first of slots) {
    if (placed.includes(first)) continue;
    const joined = new Set([first]);
    for (const { neighbours } of joined) for (const each of neighbours) joined.add(each);
    const part = [...joined];
    const columns = columnsOf(part);
    for (let i = 0; i < sweeps * columns; i += 1) settle(part.filter(({ column }) => column === i % columns));
    if (used > 0 && used + columns > shelfColumns) {
      shelf = bottomOf(placed);
      used = 0;
    }
    const top = Math.min(...part.map(({ room, y }) => y - room / 2));
    for (const slot of part) {
      slot.y += shelf - top;
      slot.column += used;
    }
    used += columns;
    placed.push(...part);
  }
}

function columnsOf(slots: readonly Slot[]): number {
  return Math.max(0, ...slots.map(({ column }) => column)) + 1;
}

function bottomOf(slots: readonly Slot[]): number {
  return Math.max(0, ...slots.map(({ room, y }) => y + room / 2));
}

/** Moves the slots of a column as near to their neighbours as they can be without touching. */
function settle(column: Slot[]): void {
  for (const slot of column) slot.y = slot.neighbours.reduce((sum, { y }) => sum + y / slot.neighbours.length, 0);
  let free = -Infinity;
  let pushed = 0;
  for (const slot of column.sort((a, b) => a.y - b.y)) {
    const y = Math.max(slot.y, free + slot.room / 2);
    pushed += y - slot.y;
    slot.y = y;
    free = y + slot.room / 2;
  }
  for (const slot of column) slot.y -= pushed / column.length;
}

function leftOf({ column }: Slot): number {
  return margin + column * (boxWidth + gap);
}

function pathOf(way: readonly Slot[]): Layout['paths'][number] {
  let line = '';
  let head = '';
  way.reduce((a, b, i) => {
    const step = b.column - a.column;
    // Within a column, an arrow leaves to the right and comes back.
    const side = step || -1;
    const isLast = i === way.length - 1;
    // Arrows fan out over the side of a box, so that their heads stay apart. Those that point back run lower.
    const fan = 16 * Math.tanh((b.y - a.y) / 120);
    const lower = side < 0 ? 10 : 0;
    const x = leftOf(a) + (step < 0 ? 0 : boxWidth);
    const from = a.y + (i === 1 ? fan + lower : 0);
    const to = b.y - (isLast ? fan - lower : 0);
    const middle = x + ((step || 1.2) * gap) / 2;
    const end = x + step * gap - (isLast ? 9 * side : 0);
    line += `${i === 1 ? 'M' : 'L'}${x} ${from}C${middle} ${from} ${middle} ${to} ${end} ${to}`;
    head = `M${end} ${to - 6}v12l${9 * side} -6z`;
    return b;
  });
  const [only] = way;
  if (line !== '' || only === undefined) return { line, head };
  // A service that calls itself has a loop on top.
  const start = `M${leftOf(only) + 140} ${only.y - boxHeight / 2}`;
  return { line: `${start}c0 -24 32 -24 32 -8`, head: `${start}m32 0l-6 -9h12z` };
}
