import type { Clock } from '../../../../src/base/clock.ts';
import { SystemClock } from '../../../../src/base/system-clock.ts';
import { SystemRandom } from '../../../../src/base/system-random.ts';
import { gatewayConfigOf } from '../../../../src/gateway/config.ts';
import { Gateway } from '../../../../src/gateway/gateway.ts';
import type { CallReport } from '../../../../src/gateway/telemetry/call-record.ts';
import { cleanUp } from '../../fixtures/cleanup.ts';

/** A gateway as its configuration describes it. It stops after its test or file. */
export async function startGateway(server: string, settings: object, clock: Clock = new SystemClock()) {
  const whole = { listen: '127.0.0.1:0', registry: { servers: [server] }, ...settings };
  const reports: CallReport[] = [];
  const fail = (error: unknown): never => {
    throw error;
  };
  const gateway = new Gateway({
    config: gatewayConfigOf(JSON.stringify(whole), 'gateway.yaml', '/', {}),
    clock,
    random: new SystemRandom(),
    onCall: (report) => reports.push(report),
    onFault: fail,
    onRejected: fail,
  });
  cleanUp(() => gateway.stop(0));
  const { metricsPort, port } = await gateway.start();
  return { gateway, metricsPort, port, reports, url: `http://127.0.0.1:${port}` };
}
