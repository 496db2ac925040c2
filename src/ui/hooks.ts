import { useCallback, useEffect, useState } from 'preact/hooks';
import { call, follow, type Follower } from './api.ts';
import { type Instance, type InstanceJson, instanceOf, type ServiceCount, severityOf } from './model.ts';

/** After the first render, changes within this window are rendered together. */
const drawMs = 100;

export interface Live<Value> {
  /** Undefined until the first response. */
  readonly value: Value | undefined;
  readonly trouble: Error | undefined;
}

/** Calls again whenever `key` changes; keeps the last response meanwhile. */
export function useCall<Answer>(
  method: string,
  message: object,
  key: unknown,
): Live<Answer> & { readonly again: () => void } {
  const [live, setLive] = useState<Live<Answer>>({ value: undefined, trouble: undefined });
  const [round, setRound] = useState(0);
  const text = JSON.stringify(message);
  useEffect(() => {
    let isCurrent = true;
    call<Answer>(method, JSON.parse(text) as object).then(
      (value) => isCurrent && setLive({ value, trouble: undefined }),
      (error: unknown) => isCurrent && setLive(({ value }) => ({ value, trouble: error as Error })),
    );
    return () => {
      isCurrent = false;
    };
  }, [method, text, key, round]);
  return { ...live, again: useCallback(() => setRound((before) => before + 1), []) };
}

/** Counts up while the page is visible. */
export function useTicks(everyMs: number): number {
  const [ticks, setTicks] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => document.hidden || setTicks((before) => before + 1), everyMs);
    return () => clearInterval(timer);
  }, [everyMs]);
  return ticks;
}

/** Fields common to the events of all tables. */
export interface Batch {
  /** Such as `CONFIG_BATCH_KIND_RESET`. */
  readonly kind?: string;
  /** The batch continues in the next event. */
  readonly more?: boolean;
}

interface TableOptions<Event> extends Pick<Follower<Event>, 'begin'> {
  /** A change loads the table again. The old rows stay until the new ones arrive. */
  readonly round?: number;
}

/** Follows a stream of changes of a table. */
export function useTable<Row, Event extends Batch>(
  path: string,
  apply: (rows: Map<string, Row>, event: Event) => void,
  order: (a: Row, b: Row) => number,
  { begin, round = 0 }: TableOptions<Event> = {},
): Live<readonly Row[]> {
  const [live, setLive] = useState<Live<readonly Row[]>>({ value: undefined, trouble: undefined });
  useEffect(() => {
    let rows = new Map<string, Row>();
    let isWhole = true;
    let timer: number | undefined;
    let waitMs = 0;
    const draw = (): void => {
      timer = undefined;
      waitMs = drawMs;
      setLive({ value: [...rows.values()].sort(order), trouble: undefined });
    };
    const stop = follow<Event>(path, {
      begin,
      onStart: () => {
        rows = new Map();
        isWhole = true;
      },
      onEvent: (event) => {
        const { kind = '', more = false } = event;
        // Every part of a reset has the RESET kind, so clear only on the first.
        if (isWhole && kind.endsWith('_RESET')) rows.clear();
        isWhole = !more;
        apply(rows, event);
        if (isWhole && !kind.endsWith('_PROGRESS')) timer ??= window.setTimeout(draw, waitMs);
      },
      onTrouble: (trouble) => setLive((before) => (before.trouble === trouble ? before : { ...before, trouble })),
    });
    return () => {
      stop();
      clearTimeout(timer);
    };
  }, [path, round]);
  return live;
}

interface ServicesEvent extends Batch {
  readonly services: readonly ServiceCount[];
  readonly removed: readonly string[];
}

/** Watches all services, unhealthy ones first. */
export function useServices(): Live<readonly ServiceCount[]> {
  return useTable<ServiceCount, ServicesEvent>('traffic/watch-services', addServices, (a, b) => {
    return severityOf(b) - severityOf(a) || compare(nameOf(a), nameOf(b));
  });
}

function addServices(rows: Map<string, ServiceCount>, { removed, services }: ServicesEvent): void {
  for (const name of removed) rows.delete(name);
  for (const each of services) rows.set(nameOf(each), each);
}

interface WatchEvent extends Batch {
  readonly events?: readonly {
    readonly kind: string;
    readonly instance?: InstanceJson;
    readonly key?: { readonly id: string };
  }[];
}

/** Watches a service's instances, uncallable ones first. */
export function useInstances(namespace: string, service: string, cluster = ''): Live<readonly Instance[]> {
  const query = new URLSearchParams({ namespace, service, ...(cluster !== '' && { cluster }) });
  return useTable<Instance, WatchEvent>(`registry/watch?${query}`, addInstances, (a, b) => {
    return Number(a.isCallable) - Number(b.isCallable) || compare(a.order, b.order);
  });
}

function addInstances(rows: Map<string, Instance>, { events = [] }: WatchEvent): void {
  for (const { instance, key } of events) {
    if (instance !== undefined) rows.set(instance.spec?.id ?? '', instanceOf(instance));
    else if (key !== undefined) rows.delete(key.id);
  }
}

export function nameOf({ namespace, service }: Pick<ServiceCount, 'namespace' | 'service'>): string {
  return namespace === 'default' ? service : `${namespace}/${service}`;
}

export function compare(a: string, b: string): number {
  return a < b ? -1 : Number(a > b);
}
