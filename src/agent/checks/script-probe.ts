import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { nodeLimits } from '../../frontends/consul/agent-protocol.ts';
import type { Fields } from '../../frontends/consul/body.ts';
import type { Probe } from './check-result.ts';

/** As in Consul: exit code 0 passes, 1 warns, and any other fails. No shell is involved. */
export function scriptProbe(fields: Fields): Probe {
  const [command = '', ...args] = fields.texts(fields.has('Args') ? 'Args' : 'ScriptArgs');
  return async (signal) => {
    // The script gets its own process group, so that a timeout also kills its children.
    const child = spawn(command, args, { stdio: ['ignore', 'pipe', 'pipe'], detached: true });
    const closed = once(child, 'close', { signal }) as Promise<[code: number | null]>;
    // A process that could not be started may have no streams.
    const streams = child.pid === undefined ? [] : [child.stdout, child.stderr];
    let output = '';
    for (const stream of streams) {
      stream.setEncoding('utf8').on('data', (chunk: string) => {
        if (output.length < nodeLimits.outputBytesMax) output += chunk;
      });
    }
    try {
      const [code] = await closed;
      return { status: code === 0 ? 'passing' : code === 1 ? 'warning' : 'critical', output };
    } catch (error) {
      for (const stream of streams) stream.destroy();
      if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
      throw error;
    }
  };
}
