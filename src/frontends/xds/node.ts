import { isIP } from 'node:net';
import { serviceTarget } from '../../registry/auth/permissions.ts';
import { apiLimits } from '../../domain/limits/api-limits.ts';
import { invalidField } from '../../domain/errors.ts';
import { xdsLimits } from './limits.ts';
import { readable, textIn, valueIn, valuesIn } from './messages.ts';
import { hostOf, serviceOfTarget } from './names.ts';

/** A client's self-description. It selects resources, but never affects authorization. */
export interface XdsNode {
  /** For the log. */
  readonly id: string;
  /** Its `cluster`, if that is the name of a service: `namespace/service`, for the map. */
  readonly service: string | undefined;
  /** Otherwise it is a gRPC library. */
  readonly isEnvoy: boolean;
  readonly isJava: boolean;
  readonly zone: string;
  /** The services that Envoy calls, deduplicated and in lower case. */
  readonly services: readonly string[];
  /** Where Envoy listens for calls to these services; undefined if its bootstrap has its own listeners. */
  readonly listen: { readonly address: string; readonly port: number } | undefined;
  /** The cluster of the bootstrap that leads to the members, for discovery that is not aggregated. */
  readonly xdsCluster: string;
  /** The cluster of the bootstrap that serves secrets, such as a SPIFFE socket; '': they are static. */
  readonly sdsCluster: string;
  /** Where each secret has a file `NAME.json`. Envoy never reads the files of static secrets again. */
  readonly sdsDirectory: string;
}

const path = 'node.metadata.rollcall';
const settingNames = ['services', 'listen', 'xdsCluster', 'sdsCluster', 'sdsDirectory'];
/** Fields of google.protobuf.Value. */
const value = { text: 3, struct: 5, list: 6 } as const;

/** @param node An encoded envoy.config.core.v3.Node. Throws RollcallError. */
export function parseNode(node: Uint8Array | undefined): XdsNode {
  return readable(() => {
    const settings = entriesOf(valueIn(entriesOf(valueIn(node, 3)).get('rollcall'), value.struct));
    const unknown = [...settings.keys()].find((name) => !settingNames.includes(name));
    if (unknown !== undefined) {
      throw invalidField(path, `has ${shown(unknown)}; write ${settingNames.join(', ')}`);
    }
    const zone = textIn(node, 4, 2);
    const own = serviceOfTarget(textIn(node, 2).slice(0, apiLimits.hostNameBytesMax));
    return {
      service: own && serviceTarget(own),
      id: textIn(node, 1).slice(0, apiLimits.idBytesMax),
      isEnvoy: textIn(node, 6) === 'envoy',
      isJava: textIn(node, 6) === 'gRPC Java',
      // No instance can have a longer zone name.
      zone: zone.length > apiLimits.localityBytesMax ? '' : zone,
      services: servicesOf(settings.get('services')),
      listen: listenOf(settings.get('listen')),
      xdsCluster: nameOf(settings, 'xdsCluster') || 'rollcall',
      sdsCluster: nameOf(settings, 'sdsCluster'),
      sdsDirectory: directoryOf(settings),
    };
  });
}

/** The entries of a google.protobuf.Struct. */
function entriesOf(struct: Uint8Array | undefined): Map<string, Uint8Array | undefined> {
  return new Map([...valuesIn(struct, 1)].map((entry) => [textIn(entry, 1), valueIn(entry, 2)]));
}

function servicesOf(given: Uint8Array | undefined): string[] {
  const list = valueIn(given, value.list);
  if (given !== undefined && list === undefined)
    throw invalidField(`${path}.services`, 'must be a list, such as [web]');
  const services = new Set<string>();
  for (const each of valuesIn(list, 1)) {
    const name = textIn(each, value.text);
    // A host name has no slash.
    if (name.length > apiLimits.hostNameBytesMax || /[^!-~]|[/*@#]/.test(name) || !serviceOfTarget(name)) {
      throw invalidField(`${path}.services`, `has ${shown(name)}; write SERVICE or SERVICE.NAMESPACE.svc`);
    }
    if (services.add(hostOf(name)).size <= xdsLimits.namesMax / 2) continue;
    throw invalidField(`${path}.services`, `has more than ${xdsLimits.namesMax / 2} names; list those that it calls`);
  }
  return [...services];
}

function listenOf(given: Uint8Array | undefined): XdsNode['listen'] {
  if (given === undefined) return undefined;
  const text = textIn(given, value.text);
  const [, inBrackets, plain = '', portText] = /^(?:\[([^\]]+)\]|([^:]+)):(\d{1,5})$/.exec(text) ?? [];
  const listen = { address: inBrackets ?? plain, port: Number(portText) };
  if (isIP(listen.address) !== 0 && listen.port >= 1 && listen.port <= apiLimits.portMax) return listen;
  throw invalidField(`${path}.listen`, `is ${shown(text)}; write an IP address and a port, such as "127.0.0.1:15001"`);
}

function nameOf(settings: ReadonlyMap<string, Uint8Array | undefined>, setting: string): string {
  const name = textIn(settings.get(setting), value.text);
  if (name.length <= xdsLimits.nameBytesMax) return name;
  throw invalidField(`${path}.${setting}`, `is ${shown(name)}; write the name of a cluster of the bootstrap`);
}

function directoryOf(settings: ReadonlyMap<string, Uint8Array | undefined>): string {
  if (!settings.has('sdsDirectory')) return '';
  const [field, directory] = [`${path}.sdsDirectory`, textIn(settings.get('sdsDirectory'), value.text)];
  if (settings.has('sdsCluster')) throw invalidField(field, 'excludes sdsCluster; remove one of them');
  if (directory !== '' && directory.length <= xdsLimits.nameBytesMax) return directory;
  throw invalidField(field, `is ${shown(directory)}; write a path of at most ${xdsLimits.nameBytesMax} characters`);
}

function shown(text: string): string {
  return JSON.stringify(text.slice(0, 80));
}
