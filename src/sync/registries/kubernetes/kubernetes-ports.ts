// Maps between the endpoints of an instance and the ports of a Service.
import type { Endpoint } from '../../../client/types.ts';
import type { Port, Service } from './kubernetes-objects.ts';

type ServicePort = Service['spec']['ports'][number];

/** Many Services indicate the protocol only in the port name. */
export function protocolOf({ appProtocol, name, protocol }: Port): string {
  const named = /^(http[s2]?|grpc-web|grpc)(?:-|$)/.exec(name)?.[1]?.replace('grpc-web', 'http');
  return appProtocol.slice(appProtocol.lastIndexOf('/') + 1) || named || protocol || 'tcp';
}

export function transportOf(protocol: string): string {
  return ['udp', 'sctp'].includes(protocol) ? protocol.toUpperCase() : 'TCP';
}

/** Linkerd treats any name but the standard one as plain TCP, so a drain would not reach open connections. */
export function standardProtocol(appProtocol: string): string {
  return ['grpc', 'h2c', 'http2'].includes(appProtocol) ? 'kubernetes.io/h2c' : appProtocol;
}

/** Describes the ports of a Service that its copies do not serve, or serve with another protocol. */
export function portWarnings(service: string, declared: readonly Port[], served: readonly Port[]): string[] {
  return declared.flatMap((port) => {
    const own = served.filter(({ name }) => name === port.name);
    if (own.length === 0)
      return `no copy serves the port ${port.name} of the Service ${service}; add an endpoint of that name`;
    const other = own.find((each) => contradicts(port, each));
    if (other === undefined) return [];
    const what = `the Service ${service} declares ${port.appProtocol}, but a copy speaks ${other.appProtocol}`;
    return `${what}; change its \`appProtocol\`, or give each protocol its own endpoint and port`;
  });
}

/** Whether a mesh that obeys the Service's port would speak something else than the instance does. */
function contradicts(declared: Port, served: Port): boolean {
  const kindOf = ({ appProtocol }: Port): string | undefined => {
    const name = standardProtocol(appProtocol).replace('kubernetes.io/', '');
    if (['https', 'wss', 'tls', 'grpcs'].includes(name)) return 'tls';
    return name === 'ws' ? 'http' : ['http', 'h2c'].find((each) => each === name);
  };
  const [wanted, given] = [kindOf(declared), kindOf(served)];
  return wanted !== undefined && given !== undefined && wanted !== given;
}

function isForMonitoring({ name }: Port): boolean {
  return /(?:^|-)(?:metrics|prometheus|exporter|monitoring|healthz?)(?:-|$)/.test(name);
}

/** Callers get the first port, and the controller shuffles those of a slice. @param order The Service's port names. */
export function inServiceOrder(ports: readonly Port[], order: readonly string[]): readonly Port[] {
  const rankOf = (port: Port): number =>
    order.includes(port.name) ? order.indexOf(port.name) : order.length + Number(isForMonitoring(port));
  return ports.toSorted((a, b) => rankOf(a) - rankOf(b));
}

/** The ports of a slice. kube-proxy finds them by the names of the Service's ports. Other endpoints keep their names. */
export function slicePorts(endpoints: readonly Endpoint[], wanted: readonly ServicePort[]): Port[] {
  const own = endpoints.map(({ name, port, protocol }) => ({
    name: name.replaceAll('.', '-'),
    port,
    protocol: transportOf(protocol),
    appProtocol: ['tcp', 'udp', 'sctp'].includes(protocol) ? '' : protocol.replace(/[^a-z0-9]/g, '-'),
  }));
  const matches = new Map<string, Port>();
  const isFree = (port: Port): boolean => ![...matches.values()].includes(port);
  const main = wanted.length === 1 ? wanted : wanted.filter((each) => !isForMonitoring(each));
  const mayGuess = (to: ServicePort, port: Port): boolean =>
    main.includes(to) && isFree(port) && !isForMonitoring(port);
  const rules: readonly ((to: ServicePort, port: Port) => boolean)[] = [
    (to, port) => to.name === port.name,
    (to, port) => to.targetPort === port.name,
    (to, port) => wanted.length === 1 && port === own[0] && mayGuess(to, port),
    (to, port) => to.targetPort === port.port && isForMonitoring(to) === isForMonitoring(port),
    (to, port) => mayGuess(to, port) && port.appProtocol !== '' && [protocolOf(to), to.name].includes(port.appProtocol),
    (to, port) =>
      mayGuess(to, port) && port.appProtocol !== '' && to.appProtocol === standardProtocol(port.appProtocol),
    (to, port) => main.length === 1 && port === own[0] && mayGuess(to, port),
    (to, port) => to.targetPort === port.port,
    // Several ports of a Service may lead to one port of its pods.
    (to, port) =>
      wanted.some((each) => to.targetPort && each.targetPort === to.targetPort && matches.get(each.name) === port),
  ];
  for (const rule of rules) {
    for (const to of wanted.filter(({ name }) => !matches.has(name))) {
      const found = own.find((port) => port.protocol === (to.protocol || 'TCP') && rule(to, port));
      if (found !== undefined) matches.set(to.name, found);
    }
  }
  const others = own.filter((port) => isFree(port) && !wanted.some(({ name }) => name === port.name));
  return [...Array.from(matches, ([name, port]) => ({ ...port, name })), ...others];
}
