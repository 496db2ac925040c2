import {
  parseCreateToken,
  parseDeleteRole,
  parseListRoles,
  parseListTokens,
  parsePutRole,
  parseRevokeToken,
  parseSetEnforcement,
  parseWhoAmI,
} from '../../registry/api/access/parse-access.ts';
import type { AccessApi } from '../../registry/api/types.ts';
import type { CallContext } from './call-context.ts';
import { type GrpcService, ownService } from './grpc-service.ts';
import { renderExpiry, renderOutcome, renderRoles, renderTokens, renderWhoAmI } from './render-access.ts';
import { unaryHandler, unaryHandlers } from './unary-call.ts';

/** rollcall.v1.Access: parses, calls the use cases, renders. */
export function accessService(access: AccessApi, context: CallContext): GrpcService {
  return ownService('Access', {
    ...unaryHandlers(context, access, {
      whoAmI: [parseWhoAmI, renderWhoAmI],
      putRole: [parsePutRole, renderOutcome],
      deleteRole: [parseDeleteRole, renderOutcome],
      createToken: [parseCreateToken, renderExpiry],
      revokeToken: [parseRevokeToken, renderOutcome],
      setEnforcement: [parseSetEnforcement, renderOutcome],
    }),
    ListRoles: unaryHandler(context, {
      name: 'ListRoles',
      parse: parseListRoles,
      run: (_request, caller) => access.listRoles(caller),
      render: renderRoles,
    }),
    ListTokens: unaryHandler(context, {
      name: 'ListTokens',
      parse: parseListTokens,
      run: (_request, caller) => access.listTokens(caller),
      render: renderTokens,
    }),
  });
}
