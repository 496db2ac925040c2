// Docker engines inside a sandbox. They share nothing with an engine of this machine, and end with the sandbox.
import { join } from 'node:path';
import type { Sandbox } from './sandbox.ts';

/**
 * Resolves with the start of a script, after which `docker` calls this engine.
 *
 * @param address As for `addHost`.
 */
export async function startEngine(sandbox: Sandbox, name: string, address?: string): Promise<string> {
  const host = `unix:///run/${name}.sock`;
  const onHost = await sandbox.addHost(name, address);
  const started = sandbox.start(
    onHost(`
      [ ! -d /etc/docker ] || mount -t tmpfs none /etc/docker
      exec dockerd --host ${host} --data-root ${join(sandbox.directory, name)}/data --exec-root /run/${name} \\
        --pidfile /run/${name}.pid --cgroup-parent ${await sandbox.addControlGroup(name)}`),
  );
  await started.until('the engine to listen', () => started.output.includes('API listen on'));
  if (!started.isRunning) throw new Error(`dockerd has ended:\n${started.output}`);
  // Root may lack the right to raise a limit. containers.md names this variable for such machines.
  return `export DOCKER_HOST=${host} ROLLCALL_NICE_LIMIT=0\n`;
}
