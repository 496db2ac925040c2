import { once } from 'node:events';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, request, type RequestListener, type Server } from 'node:http';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { TerminalCommand } from '../../kit/support/docs/terminal.ts';

export interface HttpResponse {
  readonly status: number;
  /** Parsed, if it is JSON. */
  readonly body: unknown;
}

/** A network namespace with its own host name, `/etc` and `/var/lib`. The test reaches it through Unix sockets. */
export class Machine {
  readonly name: string;
  readonly address: string;
  readonly #directory: string;
  readonly #run: (script: string) => TerminalCommand;
  readonly #tunnels = new Map<string, Promise<string>>();
  readonly #servers: Server[] = [];

  constructor(name: string, address: string, directory: string, run: (script: string) => TerminalCommand) {
    this.name = name;
    this.address = address;
    this.#directory = directory;
    this.#run = run;
    for (const path of ['etc/consul.d', 'var/lib']) mkdirSync(join(directory, path), { recursive: true });
  }

  /** @param path Below `/etc` or `/var/lib`, or relative to the working directory. Objects are written as JSON. */
  write(path: string, content: string | object): void {
    const file = join(this.#directory, path);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, typeof content === 'string' ? content : JSON.stringify(content));
  }

  start(script: string): TerminalCommand {
    return this.#run(`
      cd ${this.#directory}
      mount -t overlay -o lowerdir=$PWD/etc:/etc none /etc
      mount --bind var/lib /var/lib
      ${script}`);
  }

  outputOf(script: string): Promise<string> {
    return this.start(script).outputAtEnd();
  }

  /** Sends a request such as `GET kv/a` to this machine's agent. */
  api(line: string, body?: unknown): Promise<HttpResponse> {
    return this.http('127.0.0.1:8500', line.replace(' ', ' /v1/'), body);
  }

  /** Sends a request such as `GET /` from this machine. */
  async http(host: string, line: string, body?: unknown, headers: object = {}): Promise<HttpResponse> {
    const [method, path] = line.split(' ');
    const tunnel = this.#tunnels.get(host) ?? this.#openTunnel(host);
    this.#tunnels.set(host, tunnel);
    const sent = request({ socketPath: await tunnel, method, path, headers: { host, ...headers } });
    // A server may close the connection after it has rejected a large body.
    sent.on('error', () => undefined).end(typeof body === 'string' ? body : JSON.stringify(body));
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    const content = await text(response);
    const isJson = content !== '' && response.headers['content-type']?.startsWith('application/json') === true;
    return { status: response.statusCode ?? 0, body: isJson ? JSON.parse(content) : content };
  }

  /** The sorted records that this machine's agent returns. */
  async dig(query: string): Promise<string[]> {
    const output = await this.outputOf(`dig @127.0.0.1 -p 8600 +short ${query}`);
    return output.split('\n').filter(Boolean).sort();
  }

  /** Serves HTTP on a port of this machine. */
  async serve(port: number, listener: RequestListener, address: string = '0.0.0.0'): Promise<void> {
    const path = join(this.#directory, `${port}.sock`);
    this.#servers.push(createServer(listener).listen(path));
    const relay = this.start(`exec socat -d -d TCP-LISTEN:${port},bind=${address},fork,backlog=64 UNIX:${path}`);
    await relay.until('its port', () => relay.output.includes('listening on'));
  }

  close(): void {
    for (const server of this.#servers) server.close();
  }

  async #openTunnel(host: string): Promise<string> {
    const path = join(this.#directory, `to-${this.#tunnels.size}.sock`);
    const relay = this.start(`exec socat UNIX-LISTEN:${path},fork,backlog=64 TCP:${host},nodelay`);
    await relay.until('its socket', () => existsSync(path));
    return path;
  }
}
