import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { createInterface } from 'node:readline';
import { z } from 'zod';
import { waitTimeoutMs } from '../rig/waiting.ts';

const responseSchema = z.union([
  z.strictObject({ id: z.int(), result: z.record(z.string(), z.unknown()) }),
  z.strictObject({ id: z.int(), error: z.looseObject({ message: z.string() }) }),
]);
const lineSchema = z.union([responseSchema, z.looseObject({ event: z.string() })]);
type Response = z.infer<typeof responseSchema>;

/** The runner's end of the driver protocol in docs/architecture/scenarios.md. */
export class DriverProcess {
  /** The events that no step has consumed yet. */
  readonly events: object[] = [];
  /** Set once the driver has exited or broken the protocol. */
  fault: Error | undefined;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #pending = new Map<number, (response: Response | Error) => void>();
  #lastId = 0;

  constructor(child: ChildProcessWithoutNullStreams) {
    this.#child = child;
    createInterface(child.stdout).on('line', (line) => this.#receive(line));
    child.on('close', (code, signal) => this.#fail(`the driver exited with ${code ?? signal}`));
  }

  get exitCode(): number | null {
    return this.#child.exitCode;
  }

  send(op: string, args: object): Promise<Response> {
    if (this.fault !== undefined) return Promise.reject(this.fault);
    const id = ++this.#lastId;
    this.#child.stdin.write(`${JSON.stringify({ id, op, args })}\n`);
    if (op === 'close') this.#child.stdin.end();
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => this.#fail(`the driver did not respond to ${op}`), waitTimeoutMs);
      this.#pending.set(id, (response) => {
        clearTimeout(timer);
        this.#pending.delete(id);
        if (response instanceof Error) reject(response);
        else resolve(response);
      });
    });
  }

  /** Like `send`, but rejects if the operation fails. */
  async result(op: string, args: object): Promise<Readonly<Record<string, unknown>>> {
    const response = await this.send(op, args);
    if ('error' in response) throw new Error(response.error.message);
    return response.result;
  }

  #receive(text: string): void {
    try {
      const line = lineSchema.parse(JSON.parse(text));
      if ('event' in line) this.events.push(line);
      else this.#pending.get(line.id)?.(line);
    } catch {
      this.#fail(`the driver printed neither a response nor an event (logs belong on standard error): ${text}`);
    }
  }

  #fail(message: string): void {
    this.fault ??= new Error(message);
    for (const settle of this.#pending.values()) settle(this.fault);
  }
}
