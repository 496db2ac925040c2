import * as z from 'zod';
import { parseHostPort } from '../../../daemon/config/config-fields.ts';
import { isUnusable, type SourceRecord, uncopyable } from '../../connector.ts';
import type { ServiceNames } from '../../names.ts';
import { copyRecordOf } from '../exported-copies.ts';
import { described, endpointAt, exceptionsOf, pairs } from '../fields.ts';
import { parseKratos } from '../kratos-records.ts';
import { jsonIn, type Remote } from '../remote-http.ts';

/** The longest name in `import`. */
const configuredUnitsMax = 512;

const grpcNaming = z.object({ Addr: z.string(), Metadata: pairs });

/** Parses keys of the form `SERVICE/ID`, with the values of gRPC naming, kratos or go-zero. */
export class EtcdRecords {
  readonly #names: ServiceNames;
  readonly #configured: ReadonlySet<string>;
  readonly #isExcepted: (name: string) => boolean;

  constructor({ config, names }: Remote) {
    this.#names = names;
    this.#configured = new Set([...config.import, ...Object.keys(config.rename)].map((name) => name.toLowerCase()));
    this.#isExcepted = exceptionsOf(config);
  }

  /** @param key Without the scope. */
  parse(key: string, value: string): readonly [service: string, records: readonly SourceRecord[]] {
    const folders = foldersOf(key);
    if (folders[0] === '') return this.#outsideScope(folders, key, value);
    const service = this.#serviceOf(folders);
    const id = key.slice(service.length + 1);
    if (service === '' || id === '' || !this.#names.wants(service) || this.#isExcepted(folders[0] ?? ''))
      return ['', []];
    return [service, [copyRecordOf(id.slice(id.lastIndexOf('/') + 1)) ?? recordOf(id, value)]];
  }

  /** Like a client's target, a configured name covers all keys below it. Other names end at the last slash. */
  #serviceOf(folders: readonly string[]): string {
    let [path, configured] = ['', ''];
    for (const folder of folders) {
      path = path === '' ? folder : `${path}/${folder}`;
      if (path.length > configuredUnitsMax) break;
      if (this.#configured.has(path.toLowerCase())) configured = path;
    }
    return configured || folders.join('/');
  }

  /** Keys that start with a slash may belong to any program, such as Kubernetes, so only instances are reported. */
  #outsideScope(folders: readonly string[], key: string, value: string): ReturnType<EtcdRecords['parse']> {
    const service = folders.at(-1) ?? '';
    if (service === '' || !this.#names.wants(service) || isUnusable(recordOf(key, value))) return ['', []];
    const reason = `its key starts with a slash; write \`scope: ${folders.slice(0, -1).join('/') || '/'}\``;
    return [service, [{ id: key.slice(folders.join('/').length + 1), reason }]];
  }
}

/** The parts of a key before its id, which may be a URL. */
export function foldersOf(key: string): readonly string[] {
  return (key.split('://')[0] ?? '').split('/').slice(0, -1);
}

function recordOf(id: string, text: string): SourceRecord {
  const value = parseHostPort(text) === undefined ? jsonIn(text) : { Addr: text };
  const named = grpcNaming.safeParse(value).data;
  if (named === undefined)
    return parseKratos(id, value) ?? uncopyable(id, 'its value is not in the format of gRPC naming, kratos or go-zero');
  const endpoint = endpointAt(named.Addr.includes('://') ? named.Addr : `grpc://${named.Addr}`);
  if (endpoint === undefined) return uncopyable(id, 'its address is not host:port');
  return { ...described(named.Metadata), id, endpoints: [endpoint], status: 'up' };
}
