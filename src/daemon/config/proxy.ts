// Chooses a proxy by the rules of Go, like the clients of Consul, Kubernetes and etcd. undici's own rules would send
// loopback requests to the proxy, and lack the address ranges that clusters put into NO_PROXY.
import { BlockList, isIP } from 'node:net';
import type { Environment } from './data-directory.ts';

const loopback = ['localhost', '127.0.0.0/8', '::1'];

/** @param setting The key `proxy`. @returns The URL of the proxy; '': none. */
export function proxyFor(server: string, setting: string, environment: Environment): string {
  if (setting !== '') return setting === 'none' ? '' : setting;
  const variable = (name: string): string => environment[name] || environment[name.toLowerCase()] || '';
  const url = new URL(server);
  const proxy = variable(url.protocol === 'https:' ? 'HTTPS_PROXY' : 'HTTP_PROXY');
  const exceptions = [...loopback, ...variable('NO_PROXY').split(/[\s,]+/)];
  if (proxy === '' || exceptions.some((each) => each !== '' && covers(each.toLowerCase(), url))) return '';
  return proxy.includes('://') ? proxy : `http://${proxy}`;
}

function covers(exception: string, { hostname, port, protocol }: URL): boolean {
  const host = hostname.replace(/^\[|\]$/g, '');
  const [, network = '', bits] = /^(.+)\/(\d+)$/.exec(exception) ?? [];
  const family = isIP(network);
  if (family !== 0) {
    if (family !== isIP(host) || Number(bits) > (family === 4 ? 32 : 128)) return false;
    const type = family === 4 ? 'ipv4' : 'ipv6';
    const range = new BlockList();
    range.addSubnet(network, Number(bits), type);
    return range.check(host, type);
  }
  const suffix = `.${exception.replace(/^\*?\./, '')}`;
  const forms = [host, `${hostname}:${port || (protocol === 'https:' ? 443 : 80)}`];
  return exception === '*' || forms.some((each) => each === exception || each.endsWith(suffix));
}
