import type { ListProblemsResponse } from '../../../gen/responses.ts';
import type { Caller } from '../types.ts';

export interface ProblemsApi {
  /** @param target `namespace/service`; '': everything that the caller may see. */
  list(target: string, caller: Caller): ListProblemsResponse;
}
