import 'reflect-metadata';
import { randomBytes, type webcrypto } from 'node:crypto';
import { isIP } from 'node:net';
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  type Extension,
  type JsonGeneralNames,
  KeyUsageFlags,
  KeyUsagesExtension,
  PemConverter,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509Certificate,
  X509CertificateGenerator,
} from '@peculiar/x509';
import { identityLimits } from '../../domain/limits/identity-limits.ts';
import { serialAt } from '../../domain/security/certificate-serial.ts';

const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;
const dayMs = 86_400_000;
/** Certificates are backdated to allow for clock skew. */
const earlierMs = 300_000;
export const caDays = 3_650;
const certificateDays = 365;

/** A certificate and its key, as PEM. */
export interface Issued {
  readonly certificate: string;
  readonly key: string;
}

/**
 * Creates a self-signed CA, used only to sign certificates.
 *
 * @param depth The levels of CAs that it may have below it.
 */
export async function createCa(name: string, nowMs: number, depth: number = 0): Promise<Issued> {
  const keys = await newKeys();
  const subject = [{ CN: [name] }];
  const certificate = await X509CertificateGenerator.create({
    subject,
    issuer: subject,
    publicKey: keys.publicKey,
    signingKey: keys.privateKey,
    signingAlgorithm: algorithm,
    ...validity(depth > 0 ? nowMs - identityLimits.backdatedMs : nowMs, caDays),
    extensions: [...caExtensions(depth), await SubjectKeyIdentifierExtension.create(keys.publicKey)],
  });
  return issued(certificate, keys);
}

/** @param uri The subject's Rollcall identity. @param hosts The host names and IP addresses of a member. */
export async function issue(
  authority: Issued,
  { name, uri, hosts, nowMs }: { name: string; uri: string; hosts: readonly string[]; nowMs: number },
): Promise<Issued> {
  const keys = await newKeys();
  const dates = validity(nowMs, certificateDays, new X509Certificate(authority.certificate).notAfter);
  const fields = { serialNumber: serialAt(nowMs, randomBytes(12).toString('hex')), ...dates };
  return issued(await sign(authority, name, keys.publicKey, fields, leafExtensions(uri, hosts)), keys);
}

/** Creates the intermediate CA with which one member signs the certificates of services. */
export async function createIssuer(root: Issued, name: string, nowMs: number): Promise<Issued> {
  const keys = await newKeys();
  const dates = validity(
    nowMs - identityLimits.backdatedMs,
    certificateDays,
    new X509Certificate(root.certificate).notAfter,
  );
  return issued(await sign(root, name, keys.publicKey, dates, caExtensions(0)), keys);
}

/** Resolves with the certificate as PEM. @param publicKey SubjectPublicKeyInfo in DER. */
export async function issueForService(
  issuer: Issued,
  {
    dnsName,
    endMs,
    nowMs,
    publicKey,
    uri,
  }: { uri: string; dnsName: string; publicKey: Uint8Array; nowMs: number; endMs: number },
): Promise<string> {
  const key = await crypto.subtle.importKey('spki', Uint8Array.from(publicKey), algorithm, true, ['verify']);
  const dates = { notBefore: new Date(nowMs - identityLimits.backdatedMs), notAfter: new Date(endMs) };
  return `${(await sign(issuer, 'Rollcall service', key, dates, leafExtensions(uri, [dnsName]))).toString('pem')}\n`;
}

async function sign(
  authority: Issued,
  name: string,
  publicKey: webcrypto.CryptoKey,
  fields: ReturnType<typeof validity> & { readonly serialNumber?: string },
  extensions: readonly Extension[],
): Promise<X509Certificate> {
  const signer = new X509Certificate(authority.certificate);
  const signingKey = await crypto.subtle.importKey('pkcs8', PemConverter.decodeFirst(authority.key), algorithm, false, [
    'sign',
  ]);
  // Another CA may have derived the signer's key id differently.
  const signerId = signer.getExtension(SubjectKeyIdentifierExtension)?.keyId;
  return X509CertificateGenerator.create({
    subject: [{ CN: [name] }],
    issuer: signer.subjectName,
    publicKey,
    signingKey,
    signingAlgorithm: algorithm,
    ...fields,
    extensions: [
      ...extensions,
      await SubjectKeyIdentifierExtension.create(publicKey),
      signerId
        ? new AuthorityKeyIdentifierExtension(signerId)
        : await AuthorityKeyIdentifierExtension.create(signer.publicKey),
    ],
  });
}

function caExtensions(depth: number): Extension[] {
  return [
    new BasicConstraintsExtension(true, depth, true),
    new KeyUsagesExtension(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign, true),
  ];
}

function leafExtensions(uri: string, hosts: readonly string[]): Extension[] {
  const names: JsonGeneralNames = [
    { type: 'url', value: uri },
    ...hosts.map((value) => ({ type: isIP(value) === 0 ? ('dns' as const) : ('ip' as const), value })),
  ];
  return [
    new BasicConstraintsExtension(false, undefined, true),
    new KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
    new ExtendedKeyUsageExtension([ExtendedKeyUsage.serverAuth, ExtendedKeyUsage.clientAuth]),
    new SubjectAlternativeNameExtension(names),
  ];
}

function newKeys(): Promise<webcrypto.CryptoKeyPair> {
  return crypto.subtle.generateKey(algorithm, true, ['sign', 'verify']);
}

/** @param last The CA's expiry. No certificate outlives its CA, so that expiry warnings come in time. */
function validity(nowMs: number, days: number, last?: Date): { readonly notBefore: Date; readonly notAfter: Date } {
  const endMs = Math.min(nowMs + days * dayMs, last?.getTime() ?? Infinity);
  return { notBefore: new Date(nowMs - earlierMs), notAfter: new Date(endMs) };
}

async function issued(certificate: X509Certificate, { privateKey }: webcrypto.CryptoKeyPair): Promise<Issued> {
  const key = PemConverter.encode(await crypto.subtle.exportKey('pkcs8', privateKey), 'PRIVATE KEY');
  return { certificate: `${certificate.toString('pem')}\n`, key: `${key}\n` };
}
