import { memberUri } from '../../../../src/domain/security/certificate-names.ts';
import { issue, createCa } from '../../../../src/server/tls/certificate-authority.ts';
import type { TlsMaterial, TlsOptions, TlsSource } from '../../../../src/daemon/net/tls.ts';

/** TLS options for these members, all from one certificate authority. */
export async function tlsFor(names: readonly string[], allowsPlaintext = false): Promise<(name: string) => TlsOptions> {
  const nowMs = Date.now();
  const authority = await createCa('members', nowMs);
  const materials = new Map<string, TlsMaterial>();
  for (const name of names) {
    const { certificate, key } = await issue(authority, { name, uri: memberUri(name), hosts: [], nowMs });
    const memberAuthorities = [authority.certificate];
    materials.set(name, { certificate, key, memberAuthorities, clientAuthorities: [] });
  }
  return (name) => {
    const material = materials.get(name);
    if (material === undefined) throw new Error(`no certificate for ${name}`);
    return { source: { material, onChange: () => undefined }, allowsPlaintext };
  };
}

/** The files of a member that a test replaces. */
export class ReplacedFiles implements TlsSource {
  material: TlsMaterial;
  readonly #listeners: (() => void)[] = [];

  constructor(material: TlsMaterial) {
    this.material = material;
  }

  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  replace(change: Partial<TlsMaterial>): void {
    this.material = { ...this.material, ...change };
    for (const listener of this.#listeners) listener();
  }
}
