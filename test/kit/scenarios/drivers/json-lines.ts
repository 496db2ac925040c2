import { createInterface } from 'node:readline';

type Operation = (args: never) => object | void | Promise<object | void>;

export function print(line: object): void {
  process.stdout.write(`${JSON.stringify(line)}\n`);
}

/** The driver's end of the protocol in docs/architecture/scenarios.md. */
export function serve(operations: Readonly<Record<string, Operation>>): void {
  const respond = async (line: string): Promise<void> => {
    const { args, id, op } = JSON.parse(line) as { id: number; op: string; args: never };
    try {
      const operation = operations[op];
      if (operation === undefined) throw new Error(`unknown operation ${op}`);
      print({ id, result: (await operation(args)) ?? {} });
    } catch (error) {
      const { message, reason } = error as Error & { reason?: string };
      print({ id, error: { message, reason } });
    }
  };
  createInterface(process.stdin).on('line', (line) => void respond(line));
}
