import { join } from 'node:path';
import { type CallerKind, callerOf } from './caller.ts';
import { DriverProcess } from './driver-process.ts';

export interface Library extends Pick<CallerKind, 'name' | 'missing'> {
  /** Starts its driver. */
  readonly command: () => readonly string[] | Promise<readonly string[]>;
  /** Default: both. */
  readonly protocols?: readonly ('http' | 'grpc')[];
  readonly groups?: readonly string[];
}

/** The callers of a client library: NAME calls by HTTP, and NAME-grpc by gRPC. */
export function libraryCallers({
  command,
  groups = [],
  protocols = ['http', 'grpc'],
  ...library
}: Library): CallerKind[] {
  return protocols.map((protocol) => ({
    ...library,
    name: protocol === 'http' ? library.name : `${library.name}-grpc`,
    groups: ['library', `library-${protocol}`, ...groups],
    async start(context) {
      const { members, name, target, workspace } = context;
      const environment = {
        ROLLCALL_SERVER: members.addresses('callers').join(),
        ROLLCALL_NAMESPACE: target.namespace,
        ROLLCALL_ZONE: target.zone,
        ROLLCALL_PASS_OVER_SLOW: target.passOverSlow?.toString(),
        ROLLCALL_SERVICE: name,
        ROLLCALL_ID: `${name}-1`,
        ROLLCALL_CACHE: join(workspace.directory, 'cache'),
      };
      const driver = new DriverProcess(workspace.spawn(await command(), environment, process.cwd()));
      await driver.result('connect', {});
      const { calls } = callerOf(context, async (request) => {
        const { status } = await driver.result('call', {
          protocol,
          service: target.service,
          tag: target.tag,
          ...request,
        });
        if (protocol === 'http' && status !== 200) throw new Error(`status ${String(status)}`);
      });
      return { calls, driver };
    },
  }));
}
