import { expiryWarning } from '../base/security/certificate-age.ts';
import type { Clock } from '../base/clock.ts';
import type { MemberMetrics } from './telemetry/metrics.ts';
import type { LogLine } from './replica-log.ts';
import { TlsFiles, type TlsPaths } from './tls-files.ts';

const dayMs = 86_400_000;

export interface CertificateOptions {
  readonly paths: TlsPaths;
  readonly memberId: string;
  readonly clock: Clock;
  readonly metrics: MemberMetrics;
  readonly tell: (line: LogLine) => void;
}

/** Loads a member's certificates. Reports renewals and upcoming expiry in the log and metrics. */
export async function openCertificates(options: CertificateOptions): Promise<TlsFiles> {
  const { clock, memberId, metrics, paths, tell } = options;
  const expires = (expiresMs: number): void => {
    metrics.certificateExpires.set(expiresMs / 1_000);
    const trouble = expiryWarning(expiresMs, clock.wallMs());
    if (trouble === undefined) return;
    const message = `the certificate of this member ${trouble.problem}; ${trouble.next}`;
    tell({ level: trouble.hasExpired ? 'error' : 'warn', message, fields: { certificate: paths.certificate } });
  };
  const files = await TlsFiles.open({
    paths,
    memberId,
    clock,
    onRenewed: (expiresMs) => {
      const until = new Date(expiresMs).toISOString();
      tell({ level: 'info', message: 'uses renewed certificates', fields: { until } });
      expires(expiresMs);
    },
    onRefused: (error) => {
      const message = `renewed certificates cannot be used, keeping the previous ones: ${error.message}`;
      tell({ level: 'warn', message, fields: {} });
    },
  });
  const look = (): void => {
    expires(files.expiresMs);
    clock.setTimer(dayMs, look, { unref: true });
  };
  look();
  return files;
}
