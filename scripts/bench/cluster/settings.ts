import { Document, parse, stringify } from 'yaml';

/**
 * Converts settings such as `listen.wire: grpc-js` to YAML for `Cluster` to append. Its configuration ends
 * inside the `listen` section, so `listen` settings come first, without the section key.
 */
export function configurationOf(settings: readonly string[]): string {
  const document = new Document({});
  for (const setting of settings) {
    const [, name, value] = /^([\w.]+):\s*(.+)$/.exec(setting) ?? [];
    if (name === undefined || value === undefined) throw new Error(`expected "NAME: VALUE", got "${setting}"`);
    document.setIn(name.split('.'), parse(value));
  }
  const { listen, ...others } = document.toJS() as Record<string, unknown>;
  const first = listen === undefined ? '' : stringify({ listen }).replace('listen:\n', '');
  return first + (Object.keys(others).length === 0 ? '' : stringify(others));
}
