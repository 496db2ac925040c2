import { readFile } from 'node:fs/promises';
import { createSecureContext } from 'node:tls';
import { RereadFiles, type RereadOptions } from '../reread-files.ts';

export interface CertificateOptions extends Omit<RereadOptions<unknown>, 'read'> {
  /** Absolute paths of PEM files. */
  readonly certificate: string;
  readonly key: string;
}

interface CertificateMaterial {
  readonly cert: string;
  readonly key: string;
}

/** The certificate that callers see. */
export type CertificateFiles = RereadFiles<CertificateMaterial>;

/** Rejects if a file cannot be read or used. */
export function openCertificate({ certificate, key, ...options }: CertificateOptions): Promise<CertificateFiles> {
  const read = async (): Promise<CertificateMaterial> => {
    const material = { cert: await readFile(certificate, 'utf8'), key: await readFile(key, 'utf8') };
    try {
      createSecureContext(material);
    } catch (error) {
      throw new Error(
        `${certificate} and ${key} are not a valid certificate and key pair: ${(error as Error).message}`,
      );
    }
    return material;
  };
  return RereadFiles.open({ ...options, read });
}
