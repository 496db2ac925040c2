import { relative } from 'node:path';
import type { Stage } from './stage.ts';

/** The ports that the CLI tries by default after `firstPort`. */
const defaultPorts: readonly number[] = [7410, 7420, 7430];

/** The first port that the CLI tries, used by `rollcall dev`. */
export const firstPort = 7400;

/**
 * Suggests commands for the running demo, with its real names, addresses and pids.
 *
 * @param isFirstTaken Another process listens on `firstPort` and would respond instead of these members.
 */
export function commandsToTry(stage: Stage, isFirstTaken: boolean): readonly string[] {
  const [plan] = stage.plans;
  const found = !isFirstTaken && stage.plans.every(({ client }) => defaultPorts.includes(client));
  const kills = stage.fleet.map(({ pid, name }) => `kill -9 ${pid ?? ''}   # ${name}: the watch sees it leave`);
  return [
    ...(found ? [] : [`export ROLLCALL_SERVER=${stage.cluster.clientAddresses.join(',')}`]),
    'npx rollcall status',
    'npx rollcall services',
    'npx rollcall discover greeter',
    'npx rollcall watch greeter',
    'npx rollcall register greeter --id mine --endpoint main=grpc://127.0.0.1:50051 --ttl 5s --keep-alive',
    ...kills.slice(0, 1),
    `kill -9 ${stage.cluster.pidOf(plan?.id ?? '') ?? ''}   # member ${plan?.id ?? ''}: the others continue`,
    `npx rollcall serve --config ${relative('', plan?.configuration ?? '')}   # it comes back`,
    `curl -s http://127.0.0.1:${plan?.http ?? 0}/metrics | grep ^rollcall_`,
  ];
}
