import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { LocalPlace, runProgram } from './local-place.ts';
import { type Capability, memberNames, type PlaceOptions } from './place.ts';
import { makeDisk, removeDisk } from './small-disks.ts';

/** An address range that is unlikely to be in use. Each run gets its own subnet. */
const network = '10.213';
let made = 0;

async function demand(...command: string[]): Promise<void> {
  const { exitCode, output } = await runProgram(command);
  if (exitCode !== 0) throw new Error(`${command.join(' ')}: ${output}`);
}

/** Whether namespaces, links between them and packet filters can be made here. */
export async function canMakeNamespaces(): Promise<boolean> {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) return false;
  const name = `rollcall-probe-${process.pid}`;
  if ((await runProgram(['ip', 'netns', 'add', name])).exitCode !== 0) return false;
  const { exitCode } = await runProgram(['ip', 'netns', 'exec', name, 'iptables', '-w', '-L']);
  await runProgram(['ip', 'netns', 'delete', name]);
  return exitCode === 0;
}

/** Members as processes, each in a network namespace of its own with an address of its own. Needs root. */
export async function makeNamespaces(options: PlaceOptions): Promise<LocalPlace> {
  const subnet = `${network}.${(process.pid + made++) % 250}`;
  const bridge = `rc${process.pid}x${made}`;
  const ids = memberNames(options.members + options.spares);
  const nameOf = (id: string): string => `rollcall-${process.pid}-${made}-${id}`;
  const names = ids.map(nameOf);
  const close = async (): Promise<void> => {
    for (const name of names) await runProgram(['ip', 'netns', 'delete', name]);
    await runProgram(['ip', 'link', 'delete', bridge]);
    for (const rule of forwarding(bridge)) await runProgram(['iptables', '-w', '-D', ...rule]);
    if (options.diskBytes === undefined) return;
    for (const id of ids) await removeDisk(join(options.directory, id));
  };
  try {
    await demand('ip', 'link', 'add', bridge, 'type', 'bridge');
    await demand('ip', 'address', 'add', `${subnet}.1/24`, 'dev', bridge);
    await demand('ip', 'link', 'set', bridge, 'up');
    // Docker's firewall rules, if present, drop unknown traffic even within a bridge.
    for (const rule of forwarding(bridge)) await demand('iptables', '-w', '-I', ...rule);
    for (const [at, name] of names.entries()) await connect(name, `${bridge}-${at}`, bridge, `${subnet}.${at + 10}`);
    for (const id of ids) {
      const path = join(options.directory, id);
      mkdirSync(path, { recursive: true });
      if (options.diskBytes === undefined) continue;
      await makeDisk(path, options.diskBytes);
    }
  } catch (error) {
    await close();
    throw error;
  }
  const members = ids.map((id, at) => {
    const ip = `${subnet}.${at + 10}`;
    const listen = { client: `${ip}:7400`, peer: `${ip}:7401`, http: `${ip}:7402` };
    const dataDirectory = join(options.directory, id, 'data');
    return {
      endpoints: { id, peer: listen.peer, client: listen.client, listen, dataDirectory },
      httpAddress: listen.http,
      ip,
      prefix: ['ip', 'netns', 'exec', nameOf(id)],
    };
  });
  const abilities: Capability[] = ['network'];
  if (options.diskBytes !== undefined) abilities.push('small-disk');
  if (options.shim !== undefined) abilities.push('shim');
  return new LocalPlace('namespaces', abilities, options, members, close);
}

function forwarding(bridge: string): string[][] {
  return [['FORWARD', '-i', bridge, '-o', bridge, '-j', 'ACCEPT']];
}

/** A namespace with one link to the bridge, and an address on it. */
async function connect(name: string, outer: string, bridge: string, ip: string): Promise<void> {
  const inside = (...command: string[]): Promise<void> => demand('ip', 'netns', 'exec', name, ...command);
  await demand('ip', 'netns', 'add', name);
  await demand('ip', 'link', 'add', outer, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', name);
  await demand('ip', 'link', 'set', outer, 'master', bridge);
  await demand('ip', 'link', 'set', outer, 'up');
  await inside('ip', 'address', 'add', `${ip}/24`, 'dev', 'eth0');
  await inside('ip', 'link', 'set', 'eth0', 'up');
  await inside('ip', 'link', 'set', 'lo', 'up');
}
