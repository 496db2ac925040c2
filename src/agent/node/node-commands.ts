import { nodeService } from '../../domain/instances/placed-id.ts';
import { agentPaths } from '../../frontends/consul/agent-protocol.ts';
import { BadRequest } from '../../frontends/consul/parameters.ts';
import type { KnownPermissions } from '../members/known-permissions.ts';
import { type MemberPool, Unavailable } from '../members/member-pool.ts';
import { type MemberResponse, ok } from '../members/transport.ts';
import type { NodeSync } from './node-sync.ts';
import { putRequest } from './registrar.ts';

export interface NodeCommandsOptions {
  readonly name: string;
  readonly members: MemberPool;
  readonly node: NodeSync;
  readonly permissions: KnownPermissions;
  readonly reload: () => Promise<void>;
  readonly onLeft: () => void;
}

const noTokens = "Rollcall's agent takes no tokens by request: set acl.tokens in its files, and run `consul reload`";

/** Serves the requests of operators, such as `consul reload`. */
export class NodeCommands {
  readonly #options: NodeCommandsOptions;

  constructor(options: NodeCommandsOptions) {
    this.#options = options;
  }

  /** @param path Decoded, after `agent/`. Returns undefined if it is not such a request. */
  handle(path: string, token: string): Promise<MemberResponse> | undefined {
    if (path === 'reload') return this.#reload(token);
    if (path === 'leave') return this.#leave(token);
    if (path.startsWith('token/')) return Promise.resolve({ ...ok, status: 501, body: Buffer.from(noTokens) });
    if (!/^force-leave(?:\/|$)/.test(path)) return undefined;
    const name = path.slice('force-leave/'.length);
    if (name === '') throw new BadRequest('Missing node name: it is the last part of the path');
    return this.#removeNode(name, token).then((response) => (response.status === 200 ? ok : response));
  }

  async #reload(token: string): Promise<MemberResponse> {
    const { members, permissions, reload } = this.#options;
    try {
      // Members of every version check the permission for nodes before they find that this is no DNS query.
      const response = await members.send(putRequest(agentPaths.dns, token));
      if (![400, 404].includes(response.status)) return response;
    } catch (error) {
      if (!(error instanceof Unavailable)) throw error;
      if (!permissions.allowed(token, 'register')(nodeService))
        throw new Unavailable(`${error.message}; send SIGHUP instead`);
    }
    await reload();
    return ok;
  }

  async #leave(token: string): Promise<MemberResponse> {
    const { name, node, onLeft } = this.#options;
    const response = await node.change(async () => {
      const removed = await this.#removeNode(name, token);
      if (removed.status === 200) void node.stop();
      return removed;
    });
    if (response.status === 200) onLeft();
    return response;
  }

  #removeNode(name: string, token: string): Promise<MemberResponse> {
    const body = Buffer.from(JSON.stringify({ Node: name }));
    return this.#options.members.send({ method: 'PUT', path: 'catalog/deregister', token, body });
  }
}
