// Docker engines inside a sandbox. They share nothing with an engine of this machine, and end with the sandbox.
import { join } from 'node:path';
import { quoted, type Sandbox } from './sandbox.ts';

/** Call it once, before the first engine. */
export async function prepareEngines(sandbox: Sandbox): Promise<void> {
  await sandbox.outputOf(`
    mount -t tmpfs none /run
    [ ! -d /etc/docker ] || mount -t tmpfs none /etc/docker
    mkdir -p .docker/cli-plugins
    ln -s "$(command -v docker-compose)" .docker/cli-plugins/
    ip link add machines type bridge
    ip address add 10.0.0.254/24 dev machines
    ip link set machines up`);
}

/**
 * Resolves with the start of a script, after which `docker` calls this engine.
 *
 * @param address Of a machine with a network of its own, in 10.0.0.0/24. Default: it uses the sandbox's network.
 */
export async function startEngine(sandbox: Sandbox, name: string, address?: string): Promise<string> {
  const folder = join(sandbox.directory, name);
  const host = `unix:///run/${name}.sock`;
  if (address !== undefined) {
    await sandbox.outputOf(`
      ip netns add ${name}
      ip link add ${name} type veth peer name eth0 netns ${name}
      ip link set ${name} master machines up
      ip -n ${name} address add ${address}/24 dev eth0
      ip -n ${name} link set eth0 up
      ip -n ${name} link set lo up`);
  }
  // A new /sys shows the interfaces of this network, and hides the control groups that were mounted in the old one.
  const engine = `
    hostname ${name}
    mkdir -p ${folder}/cgroup
    mount --rbind /sys/fs/cgroup ${folder}/cgroup
    mount -t sysfs none /sys
    mount --rbind ${folder}/cgroup /sys/fs/cgroup
    exec dockerd --host ${host} --data-root ${folder}/data --exec-root /run/${name} --pidfile /run/${name}.pid`;
  const network = address === undefined ? '' : `nsenter --net=/run/netns/${name}`;
  const started = sandbox.start(`exec ${network} unshare --mount --uts sh -ec ${quoted(engine)}`);
  await started.until('the engine to listen', () => started.output.includes('API listen on'));
  if (!started.isRunning) throw new Error(`dockerd has ended:\n${started.output}`);
  // Root may lack the right to raise a limit. containers.md names this variable for such machines.
  return `export DOCKER_HOST=${host} ROLLCALL_NICE_LIMIT=0\n`;
}
