import { rollcall } from '../../gen/rollcall.js';
import { fieldsOf } from '../calls/answers.ts';
import type { MemberActivity } from './cluster-types.ts';

export function fromActivity(activity: rollcall.v1.MemberActivity.$Properties): MemberActivity {
  return {
    ...fieldsOf(rollcall.v1.MemberActivity, activity),
    callers: (activity.callers ?? []).map((each) => fieldsOf(rollcall.v1.BusyCaller, each)),
    flapping: (activity.flapping ?? []).map((each) => fieldsOf(rollcall.v1.FlappingService, each)),
  };
}
