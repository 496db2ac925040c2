// Docker engines inside a sandbox. They share nothing with an engine of this machine, and end with the sandbox.
import { join } from 'node:path';
import type { Sandbox } from './sandbox.ts';

/**
 * Resolves with the start of a script, after which `docker` calls this engine. Its containers can mount its socket as
 * /var/run/docker.sock. After SIGTERM to the process in /run/NAME.pid, it starts again, with /run/NAME.json.
 *
 * @param address As for `addHost`.
 */
export async function startEngine(sandbox: Sandbox, name: string, address?: string): Promise<string> {
  const host = `unix:///run/${name}.sock`;
  const onHost = await sandbox.addHost(name, address);
  const started = sandbox.start(
    onHost(`
      [ ! -d /etc/docker ] || mount -t tmpfs none /etc/docker
      mkdir -p /run/own
      mount -t tmpfs none /run/own
      ln -s /run/${name}.sock /run/own/docker.sock
      ln -s /run/own/docker.sock /run/docker.sock || [ -L /run/docker.sock ]
      echo '{}' > /run/${name}.json
      while dockerd --host ${host} --data-root ${join(sandbox.directory, name)}/data --exec-root /run/${name} \\
        --config-file /run/${name}.json --pidfile /run/${name}.pid --cgroup-parent ${await sandbox.addControlGroup(name)}
      do :; done`),
  );
  await started.until('the engine to listen', () => started.output.includes('API listen on'));
  if (!started.isRunning) throw new Error(`dockerd has ended:\n${started.output}`);
  // Root may lack the right to raise a limit. containers.md names this variable for such machines.
  return `export DOCKER_HOST=${host} ROLLCALL_NICE_LIMIT=0\n`;
}
