import { SystemClock } from '../../../src/base/system-clock.ts';
import { SystemRandom } from '../../../src/base/system-random.ts';
import { gatewayConfigOf } from '../../../src/gateway/config.ts';
import type { CallReport } from '../../../src/gateway/telemetry/call-record.ts';
import { Gateway } from '../../../src/gateway/gateway.ts';
import { startRegistry } from '../../../src/testkit/index.ts';

export interface WholeGateway {
  readonly gateway: Gateway;
  readonly url: string;
  /** Its address. */
  readonly registry: string;
  readonly reports: readonly CallReport[];
  readonly stop: () => Promise<void>;
}

/** A gateway as its configuration describes it, in front of a registry of its own. */
export async function startGateway(settings: object): Promise<WholeGateway> {
  const registry = await startRegistry();
  const whole = { listen: '127.0.0.1:0', registry: { servers: [registry.address] }, ...settings };
  const reports: CallReport[] = [];
  const gateway = new Gateway({
    config: gatewayConfigOf(JSON.stringify(whole), 'gateway.yaml', '/', {}),
    clock: new SystemClock(),
    random: new SystemRandom(),
    onCall: (report) => reports.push(report),
    onFault: (error) => {
      throw error;
    },
    onRejected: (error) => {
      throw error;
    },
  });
  const { port } = await gateway.start();
  const stop = async (): Promise<void> => {
    await gateway.stop(0);
    await registry.stop();
  };
  return { gateway, url: `http://127.0.0.1:${port}`, registry: registry.address, reports, stop };
}
