// Calls the xds:/// target in its first argument, on request.
import { register } from '@grpc/grpc-js-xds';
import type { CallRequest } from '../callers/caller.ts';
import { grpcCall, grpcClient } from './grpc-call.ts';
import { serve } from './json-lines.ts';

register();
const client = grpcClient(process.argv[2] ?? '');

serve({
  connect: () => void client.getChannel().getConnectivityState(true),
  call: (request: CallRequest) => grpcCall(client, request),
});
