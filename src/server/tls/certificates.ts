import { expiryWarning, renewalMs, type Validity } from '../../domain/security/certificate-age.ts';
import type { Clock } from '../../base/clock.ts';
import type { MemberMetrics } from '../telemetry/metrics.ts';
import type { LogLine } from '../telemetry/replica-log.ts';
import { TlsFiles, type TlsPaths } from './tls-files.ts';

const minuteMs = 60_000;
const dayMs = 86_400_000;

export interface CertificateOptions {
  readonly paths: TlsPaths;
  readonly memberId: string;
  readonly clock: Clock;
  readonly metrics: MemberMetrics;
  readonly log: (line: LogLine) => void;
}

/** Loads a member's certificates. Reports renewals and upcoming expiry in the log and metrics. */
export async function openCertificates(options: CertificateOptions): Promise<TlsFiles> {
  const { clock, memberId, metrics, paths, log } = options;
  const expires = (validity: Validity): void => {
    metrics.certificateValidFrom.set(validity.validFromMs / 1_000);
    metrics.certificateExpires.set(validity.expiresMs / 1_000);
    const trouble = expiryWarning(validity, clock.wallMs());
    if (trouble === undefined) return;
    const message = `the certificate of this member ${trouble.problem}; ${trouble.next}`;
    log({ level: trouble.hasExpired ? 'error' : 'warn', message, fields: { certificate: paths.certificate } });
  };
  const files = await TlsFiles.open({
    paths,
    memberId,
    clock,
    onRenewed: (validity) => {
      const until = new Date(validity.expiresMs).toISOString();
      log({ level: 'info', message: 'uses renewed certificates', fields: { until } });
      expires(validity);
    },
    onRejected: (error) => {
      const message = `renewed certificates cannot be used, keeping the previous ones: ${error.message}`;
      log({ level: 'warn', message, fields: {} });
    },
  });
  const look = (): void => {
    expires(files.validity);
    // Often enough to warn before a short-lived certificate expires.
    const everyMs = Math.max(minuteMs, Math.min(dayMs, renewalMs(files.validity) / 4));
    clock.setTimer(everyMs, look, { unref: true });
  };
  look();
  return files;
}
