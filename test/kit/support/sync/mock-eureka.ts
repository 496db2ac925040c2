import { type Heard, serve } from './helpers.ts';

/** One server, after the resources of Eureka 2.0.6. It replicates nothing, like a peer behind a partition. */
export class MockEureka {
  /** By path. */
  readonly instances = new Map<string, { readonly app: string }>();
  readonly methods: string[] = [];
  /** `starting`: it has started empty, and hides its lists. `unreachable`: requests get no response. */
  state: 'up' | 'starting' | 'unreachable' = 'up';
  /** Registrations of this application are invalid. */
  rejected = '';
  #cached: readonly object[] = [];

  /** The real server does this every 30 s. */
  refreshCache(): void {
    this.#cached = [...this.instances.values()].map((each) => ({ name: each.app, instance: [each] }));
  }

  listen(): Promise<string> {
    return serve((request, response) => {
      this.methods.push(request.method);
      if (this.state === 'unreachable') return void response.destroy();
      const [status, body] = this.#respond(request);
      response.writeHead(status).end(body);
    });
  }

  #respond({ body, method, url: { pathname } }: Heard): readonly [status: number, body?: string] {
    if (pathname === '/apps')
      return this.state === 'starting' ? [403] : [200, JSON.stringify({ applications: { application: this.#cached } })];
    if (method === 'POST') {
      const { instance } = JSON.parse(body) as { instance: { app: string; instanceId: string } };
      if (instance.app === this.rejected) return [400, 'Missing hostname'];
      this.instances.set(`${pathname}/${instance.instanceId}`, instance);
      return [204];
    }
    const instance = this.instances.get(pathname);
    if (instance === undefined) return [404];
    if (method === 'DELETE') this.instances.delete(pathname);
    return method === 'GET' ? [200, JSON.stringify({ instance })] : [200];
  }
}
