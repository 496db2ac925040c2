// Child process for crash.test.ts: two members whose owner violates an invariant in the callback named by argv.
import { InvariantError } from '../../../src/base/assert.ts';
import { heartbeat } from '../../kit/support/transport/messages.ts';
import { formOf, identityOf, Member, peerOf } from '../../kit/support/transport/member.ts';
import { grpcRig } from '../../kit/support/transport/rigs.ts';

const where = process.argv[2];
const reached = new Set<string>();

function breakAt(place: string): void {
  reached.add(place);
  if (place === where) throw new InvariantError(`broken in ${place}`);
}

class Broken extends Member {
  override onBatch(): void {
    breakAt('onBatch');
  }

  override onSnapshot(): Promise<number> {
    return Promise.resolve().then(() => {
      breakAt('onSnapshot');
      return 1;
    });
  }

  override onForm(): ReturnType<Member['onForm']> {
    breakAt('onForm');
    return formOf('b');
  }

  override onConnected(): void {
    breakAt('onConnected');
  }

  override onStreamEnded(): void {
    breakAt('onStreamEnded');
  }
}

const rig = grpcRig();
const a = await new Member(rig, 'a').start();
const b = await new Broken(rig, 'b').start();
a.transport.setIdentity(identityOf(a), [peerOf(b)]);
b.transport.setIdentity(identityOf(b), [peerOf(a)]);
await rig.until('connected', () => a.isConnected(b) && b.isConnected(a));
await a.transport.form(b.address, formOf('a'), 30_000).catch(() => {});
a.transport.send('b', [heartbeat('a', 'b', 1, 1)], []);
const base = { index: 1, term: 1, hash: '0123456789abcdef' };
await a.transport.sendSnapshot('b', 1, base, (async function* () {})()).catch(() => {});
await rig.until('a batch', () => reached.has('onBatch'));
await a.transport.stop(0);
await rig.until('the end of the stream', () => reached.has('onStreamEnded'));
await b.transport.stop(0);
