import type { ConfigApi } from '../../registry/api/config/config-types.ts';
import {
  parseConfigHistory,
  parseDeleteConfig,
  parseGetConfig,
  parseListConfig,
  parsePutConfig,
  parseRollbackConfig,
  parseTxnConfig,
  parseWatchConfig,
} from '../../registry/api/config/parse-config.ts';
import { answerHandler, type AnswerStream } from './answer-stream.ts';
import type { CallContext } from './call-context.ts';
import { type GrpcService, ownService } from './grpc-service.ts';
import { OpenStreams } from './open-streams.ts';
import {
  renderBatch,
  renderDelete,
  renderHistory,
  renderKey,
  renderKeys,
  renderPut,
  renderRollback,
  renderTxn,
} from './render-config.ts';
import { unaryHandlers } from './unary-call.ts';

/** rollcall.v1.Config: parses, calls the use cases, renders. */
export function configService(config: ConfigApi, context: CallContext): GrpcService {
  const watches = new OpenStreams<AnswerStream>((open) => context.observer.streamsChanged('ConfigWatch', open));
  const methods = {
    ...unaryHandlers(
      context,
      config,
      {
        get: [parseGetConfig, renderKey],
        list: [parseListConfig, renderKeys],
        put: [parsePutConfig, renderPut],
        delete: [parseDeleteConfig, renderDelete],
        txn: [parseTxnConfig, renderTxn],
        history: [parseConfigHistory, renderHistory],
        rollback: [parseRollbackConfig, renderRollback],
      },
      'Config',
    ),
    Watch: answerHandler(context, watches, { name: 'ConfigWatch' }, async function* (request, caller, signal) {
      for await (const batch of config.watch(parseWatchConfig(request), caller, signal)) yield renderBatch(batch);
    }),
  };
  return { ...ownService('Config', methods, { Watch: 'server-stream' }), streams: [watches] };
}
