import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { type NetworkInterfaceInfo, networkInterfaces } from 'node:os';
import { isWithin, parseNetwork } from '../../daemon/net/targets.ts';
import { fileError } from './config-files.ts';

export interface Machine {
  readonly interfaces: Readonly<
    Record<string, readonly Pick<NetworkInterfaceInfo, 'address' | 'cidr' | 'family'>[] | undefined>
  >;
  /** What `ip -o addr` prints. Node.js omits interfaces without a carrier, such as `docker0` without containers. */
  readonly listAddresses: () => string;
  /** The name of the interface with the default route. */
  readonly defaultInterface: string | undefined;
}

const networksOf = (texts: string): Parameters<typeof isWithin>[1] =>
  texts.split(' ').flatMap((text) => parseNetwork(text) ?? []);
const privateNetworks = networksOf('10.0.0.0/8 172.16.0.0/12 192.168.0.0/16 100.64.0.0/10 198.18.0.0/15 fc00::/7');
const linkLocalNetworks = networksOf('169.254.0.0/16 fe80::/10');

/**
 * Replaces `{{ GetPrivateIP }}` and `{{ GetInterfaceIP "NAME" }}`, two of Consul's address templates.
 *
 * @param flag The option that makes the template unnecessary.
 * @throws FileError
 */
export function evaluatedAddress(text: string, flag: string, machine: () => Machine = thisMachine): string {
  return text.replace(/\{\{-?\s*(.*?)\s*-?\}\}/g, (template, call: string) => {
    const [form, , name] = /^(?:GetPrivateIP|GetInterfaceIP\s+(["`])(.+)\1)$/.exec(call) ?? [];
    if (form === undefined) {
      throw fileError(
        template,
        `is not supported; write {{ GetPrivateIP }} or {{ GetInterfaceIP "eth0" }}, or give ${flag}`,
      );
    }
    const address = addressOn(machine(), name) ?? (name === undefined ? undefined : idleAddressOn(machine(), name));
    if (address !== undefined) return address;
    const subject = name === undefined ? 'private address' : `address on an interface named ${JSON.stringify(name)}`;
    throw fileError(template, `this machine has no ${subject}; correct the template, or give ${flag}`);
  });
}

/** As in Consul: the interface of the default route comes first, then IPv4, then the larger network. */
function addressOn({ defaultInterface, interfaces }: Machine, wanted: string | undefined): string | undefined {
  const all = Object.entries(interfaces).flatMap(([name, addresses = []]) =>
    addresses.map(({ address, cidr, family }) => ({
      name,
      address,
      rank:
        Number(name !== defaultInterface) * 10_000 +
        Number(family !== 'IPv4') * 1_000 +
        Number(cidr?.split('/')[1] ?? 128),
    })),
  );
  const usable = all.filter(({ address, name }) =>
    wanted === undefined
      ? isWithin(address, privateNetworks)
      : !isWithin(address, linkLocalNetworks) && isNamed(name, wanted, interfaces),
  );
  return usable.sort((a, b) => a.rank - b.rank)[0]?.address;
}

function idleAddressOn(machine: Machine, wanted: string): string | undefined {
  const interfaces: Record<string, Machine['interfaces'][string]> = {};
  const lines = machine.listAddresses().matchAll(/^\d+: (\S+)\s+inet6? (([^\s/]+)\/\d+)/gm);
  for (const [, name = '', cidr = '', address = ''] of lines) {
    interfaces[name] = [
      ...(interfaces[name] ?? []),
      { address, cidr, family: address.includes(':') ? 'IPv6' : 'IPv4' },
    ];
  }
  return addressOn({ ...machine, interfaces }, wanted);
}

/** Consul reads the name as a regular expression, by which `eth0` would also mean `veth0`. */
function isNamed(name: string, wanted: string, interfaces: Machine['interfaces']): boolean {
  if (Object.hasOwn(interfaces, wanted) || /^[\w-]+\d$/.test(wanted)) return name === wanted;
  try {
    return new RegExp(wanted).test(name);
  } catch {
    return false;
  }
}

function thisMachine(): Machine {
  let routes = '';
  try {
    routes = readFileSync('/proc/net/route', 'utf8');
  } catch {
    // Only Linux has this file. Elsewhere, the other criteria decide.
  }
  return {
    interfaces: networkInterfaces(),
    listAddresses: () => {
      const { status, stdout } = spawnSync('ip', ['-o', 'addr'], { encoding: 'utf8', timeout: 5_000 });
      return status === 0 ? stdout : '';
    },
    defaultInterface: /^(\S+)\s+0{8}(?:\s+\S+){5}\s+0{8}\s/m.exec(routes)?.[1],
  };
}
