import { InvalidFilter } from './filter-patterns.ts';

type Fields = Readonly<Record<string, unknown>>;

const connect = { Native: false };
const gateway = { Mode: '' };
const proxy = {
  DestinationServiceName: '',
  DestinationServiceID: '',
  LocalServiceAddress: '',
  LocalServicePort: 0,
  Mode: '',
  MeshGateway: gateway,
  Upstreams: [
    {
      DestinationType: '',
      DestinationNamespace: '',
      DestinationName: '',
      Datacenter: '',
      LocalBindAddress: '',
      LocalBindPort: 0,
      MeshGateway: gateway,
    },
  ],
};

/** Adds the fields of a service that responses omit while they are empty. */
function withOptionalFields(sample: Fields): Fields {
  if ('ServicePort' in sample) return { ...sample, ServiceProxy: proxy, ServiceConnect: connect };
  return 'Weights' in sample ? { ...sample, Kind: '', SocketPath: '', Proxy: proxy, Connect: connect } : sample;
}

/**
 * Selects the values at a path such as `Service.Meta.version`. A list contributes those of all its elements. An omitted
 * field has its empty value, and a key that a map lacks is undefined.
 *
 * @param sample A list entry that has every valid field name. Objects whose keys users choose are empty in it.
 * @throws InvalidFilter
 */
export function selector(name: string, sample: unknown): (entry: unknown) => readonly unknown[] {
  const parts = [...name.matchAll(/\[(?:"([^"]*)"|`([^`]*)`)\]|([^.[\]]+)/g)].map(([, a, b, c]) => a ?? b ?? c ?? '');
  const invalid = (): Error => new InvalidFilter(`Selector ${JSON.stringify(name)} is not valid`);
  if (parts.length === 0) throw invalid();
  const defaults: unknown[] = [];
  let known = sample;
  for (const part of parts) {
    const [parent] = [known].flat();
    if (!isFields(parent)) throw invalid();
    if (Object.keys(parent).length === 0) break;
    known = fieldOf(withOptionalFields(parent), part);
    if (known === undefined) throw invalid();
    defaults.push(Array.isArray(known) ? [] : isFields(known) ? {} : known);
  }
  return (entry) =>
    parts.reduce<readonly unknown[]>(
      (found, part, i) => found.flat().map((each) => fieldOf(each, part) ?? defaults[i]),
      [entry],
    );
}

function fieldOf(value: unknown, name: string): unknown {
  return isFields(value) && Object.hasOwn(value, name) ? value[name] : undefined;
}

function isFields(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null;
}
