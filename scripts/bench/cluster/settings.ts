import { Document, parse } from 'yaml';

/** Converts settings such as `listen.wire: grpc-js` to YAML. */
export function configurationOf(settings: readonly string[]): string {
  const document = new Document({});
  for (const setting of settings) {
    const [, name, value] = /^([\w.]+):\s*(.+)$/.exec(setting) ?? [];
    if (name === undefined || value === undefined) throw new Error(`expected "NAME: VALUE", got "${setting}"`);
    document.setIn(name.split('.'), parse(value));
  }
  return String(document);
}
