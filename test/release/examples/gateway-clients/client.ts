// Calls each method of the service in chatty-service.ts, and prints all that it learns: a line for each call.
import * as grpc from '@grpc/grpc-js';

const same = (bytes: Buffer): Buffer => bytes;
const [, , target = ''] = process.argv;
const client = new grpc.Client(target, grpc.credentials.createInsecure(), { 'grpc.default_authority': 'greeter' });

type Call = grpc.ClientDuplexStream<Buffer, Buffer>;

function tell(...facts: readonly unknown[]): void {
  process.stdout.write(`${JSON.stringify(facts)}\n`);
}

function open(name: string, given: grpc.Metadata, options: grpc.CallOptions, messages: readonly string[]): Call {
  const call = client.makeBidiStreamRequest(`/test.Chatty/${name}`, same, same, given, options);
  for (const message of messages) call.write(Buffer.from(message));
  call.end();
  return call.on('error', () => undefined);
}

function statusOf(call: Call): Promise<grpc.StatusObject> {
  return new Promise((resolve) => call.on('status', resolve));
}

async function show(name: string, messages: readonly string[], given = new grpc.Metadata()): Promise<void> {
  const call = open(name, given, {}, messages);
  const responses: string[] = [];
  let first: grpc.Metadata | undefined;
  call.on('metadata', (metadata: grpc.Metadata) => (first = metadata));
  call.on('data', (response: Buffer) => responses.push(response.toString('latin1')));
  const { code, details, metadata } = await statusOf(call);
  for (const each of [first, metadata]) each?.remove('date');
  tell(name, code, details, responses, first?.toJSON(), metadata.toJSON());
}

async function hang(options: grpc.CallOptions): Promise<void> {
  const call = open('Hang', new grpc.Metadata(), options, ['']).resume();
  // The test writes a line when the second one is under way.
  process.stdin.once('data', () => call.cancel());
  tell('Hang', (await statusOf(call)).code);
}

const twice = new grpc.Metadata();
for (const value of ['a', 'b']) twice.add('x-twice', value);
await show('Echo', ['hello'], twice);
await show('Fail', ['']);
await show('Missing', ['']);
await show('Count', ['\x03']);
await show('Sum', ['\x01', '\x02']);
await show('Chat', ['one', 'two']);
await hang({ deadline: Date.now() + 300 });
await hang({});
client.close();
process.stdin.destroy();
