import type { FileProblem } from '../../base/text/file-text.ts';
import type { Path, YamlDocument } from '../../base/text/yaml-text.ts';
import { isGroup, type PlacedKey } from './key-parts.ts';

/** Of YAML or of `.properties`. */
type SpringDocument = Pick<YamlDocument, 'value' | 'problem'>;

interface Property {
  /** Spring's name, such as `routes[0].id`. */
  readonly name: string;
  readonly key: string;
  readonly text: string;
  readonly isEmptyList: boolean;
  readonly problem: PlacedKey['problem'];
}

/** Properties that restrict a document. `spring.profiles.active` is none: it applies to the whole program. */
const condition = /^spring\.(?:profiles|config\.activate\.[\w-]+)(?:\[\d+\])?$/;
const profileCondition = /^spring\.(?:profiles|config\.activate\.onprofile)$/;
const profileName = /^[\p{L}\p{N}_.+@-]+$/u;

/** Whether a document applies only to some profiles or platforms. */
export function hasSpringCondition(document: SpringDocument): boolean {
  if (!isGroup(document.value)) return false;
  const spring = Object.entries(document.value).filter(([name]) => name.startsWith('spring'));
  return propertiesOf(document, Object.fromEntries(spring)).some(({ name }) => condition.test(name));
}

/**
 * Reads documents as Spring Boot does, and returns whole keys. With the prefix `config/orders/`, a document for the profile
 * `dev` goes to `config/orders,dev/`.
 */
export function springKeys(
  documents: readonly SpringDocument[],
  prefix: string,
  problems: FileProblem[],
  notes: string[],
): PlacedKey[] {
  /** By profile, where '' stands for all, and then by `unitOf`. */
  const profiles = new Map<string, Map<string, Property[]>>();
  for (const document of documents) {
    if (!isGroup(document.value)) {
      if (document.value !== null)
        problems.push(document.problem([], 'holds no properties; write them as `server.port: 8080`'));
      continue;
    }
    const properties = propertiesOf(document, document.value);
    const named = properties
      .filter(({ name }) => condition.test(name))
      .flatMap((each) => profilesIn(each, prefix, problems));
    for (const { problem } of properties.filter(({ name }) => /\.\$(?:value|base64)$/.test(name))) {
      problems.push(problem('has no meaning for Spring; import this key from a file of its own'));
    }
    const units = unitsOf(properties.filter(({ name }) => !condition.test(name)));
    // The later document wins, even over one for a profile.
    if (named.length === 0) for (const earlier of profiles.values()) units.forEach((_, unit) => earlier.delete(unit));
    for (const profile of named.length === 0 ? [''] : named) {
      const known = profiles.get(profile) ?? new Map<string, Property[]>();
      units.forEach((items, unit) => known.set(unit, items));
      profiles.set(profile, known);
    }
  }
  const keys = [...profiles].flatMap(([profile, units]) => {
    const start = profile === '' ? prefix : `${prefix.slice(0, -1)},${profile}/`;
    return [...units.values()].flatMap((unit) => {
      const list = listOf(unit);
      return unit.map(({ key, problem, text }) => ({
        key: start + key,
        value: Buffer.from(text),
        problem,
        ...(list && { list: start + list }),
      }));
    });
  });
  if (profiles.has('default'))
    notes.push("the starter reads the profile default only with Spring Cloud Consul's prefixes");
  return keys;
}

function propertiesOf(document: SpringDocument, value: unknown, path: Path = [], name = '', key = ''): Property[] {
  const children = Array.isArray(value) ? [...value.entries()] : isGroup(value) ? Object.entries(value) : [];
  if (children.length === 0) {
    const text = typeof value === 'string' ? value : '';
    return isGroup(value)
      ? []
      : [{ name, key, text, isEmptyList: Array.isArray(value), problem: (what) => document.problem(path, what) }];
  }
  return children.flatMap(([part, child]) => {
    const text = typeof part === 'number' ? `[${part}]` : part;
    const [dot, slash] = path.length === 0 || text.startsWith('[') ? ['', ''] : ['.', '/'];
    return propertiesOf(document, child, [...path, part], name + dot + text, key + slash + text);
  });
}

/** A later document replaces a whole list, and not only some of its items. */
function unitOf({ name }: Property): string {
  return name.replace(/\[\d+\].*/s, '');
}

/** The key of the list that these properties are. A map may have numbers in brackets too, but a list has all from 0. */
function listOf(unit: readonly Property[]): string | undefined {
  const items = unit.flatMap(({ key }) => [...key.matchAll(/^(.*?)\[(\d+)\]/gs)]);
  const indexes = new Set(items.map(([, , index]) => Number(index)));
  if (indexes.size === 0) return unit.find(({ isEmptyList }) => isEmptyList)?.key;
  return [...indexes].every((index) => index < indexes.size) ? items[0]?.[1] : undefined;
}

function unitsOf(properties: readonly Property[]): Map<string, Property[]> {
  const units = new Map<string, Property[]>();
  for (const property of new Map(properties.map((each) => [each.name, each])).values()) {
    const items = units.get(unitOf(property)) ?? [];
    items.push(property);
    units.set(unitOf(property), items);
  }
  return units;
}

function profilesIn(property: Property, prefix: string, problems: FileProblem[]): string[] {
  const { problem, text } = property;
  const names = text.split(/[,|]/).map((each) => each.trim());
  const isProfile = profileCondition.test(unitOf(property).replace(/[-_]/g, '').toLowerCase());
  if (!isProfile || !names.every((each) => profileName.test(each))) {
    problems.push(
      problem(
        'is a condition that no prefix can express; list the profiles that get this document, such as "dev | test"',
      ),
    );
  } else if (!/^[^,]+\/$/.test(prefix)) {
    problems.push(
      problem("limits this document to a profile; add the application's prefix, such as --prefix config/orders/"),
    );
  }
  return names;
}
