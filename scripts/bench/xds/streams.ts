// Holds many xDS streams for scripts/bench/xds.ts. To save CPU, it decodes only part of each response.
import { connect } from 'node:http2';
import { setPriority } from 'node:os';
import { WireWriter } from '../../../src/base/encoding/wire-writer.ts';
import { textIn, typeUrls } from '../../../src/frontends/xds/messages.ts';

// Real clients have machines of their own: these must not take the processor from the members.
setPriority(19);
const [address = '', count = ''] = process.argv.slice(2);
const path = '/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources';
const writer = new WireWriter();
/** The last revision that each stream received, and when (Unix ms). */
const heard = Array.from({ length: Number(count) }, () => ({ revision: 0, atMs: 0 }));
let responses = 0;

function request(nonce: string): Buffer {
  const message = writer.string(3, 'web@grpc').string(4, typeUrls.endpoint).string(5, nonce).finish();
  return Buffer.concat([Buffer.of(0, 0, 0, 0, message.length), message]);
}

for (const own of heard) {
  const stream = connect(`http://${address}`).request({
    ':method': 'POST',
    ':path': path,
    'content-type': 'application/grpc',
  });
  let unread = Buffer.alloc(0);
  stream.write(request(''));
  stream.on('data', (bytes: Buffer) => {
    unread = Buffer.concat([unread, bytes]);
    // At most one response is in flight.
    if (unread.length < 5 || unread.length < 5 + unread.readUInt32BE(1)) return;
    const response = unread.subarray(5);
    unread = Buffer.alloc(0);
    Object.assign(own, { revision: Number(textIn(response, 1).split('/')[1]), atMs: Date.now() });
    responses++;
    stream.write(request(textIn(response, 5)));
  });
}

// Reports when the slowest stream received the requested revision.
process.on('message', (revision: number) => {
  const timer = setInterval(() => {
    if (heard.some((each) => each.revision < revision)) return;
    clearInterval(timer);
    process.send?.({ atMs: Math.max(...heard.map(({ atMs }) => atMs)), responses });
    responses = 0;
  }, 20);
});
process.on('disconnect', () => process.exit());
