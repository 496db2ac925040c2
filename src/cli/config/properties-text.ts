import { Properties, type PropertiesNode, type PropertyNode } from 'properties-file/parser';
import { FileError, type FileProblem } from '../../base/text/file-text.ts';
import type { Path } from '../../base/text/yaml-text.ts';

/** Properties by name. Of two with the same name, the later one counts. */
export interface PropertiesDocument {
  readonly value: Readonly<Record<string, string | readonly string[]>>;
  readonly problem: (path: Path, text: string) => FileProblem;
}

/**
 * Reads `.properties` as Java does. Spring Boot adds two rules: a line `#---` begins another document, and `NAME[]`
 * has a list.
 *
 * @throws FileError
 */
export function readProperties(text: string, file: string, isSpring: boolean): PropertiesDocument[] {
  const nodes = nodesOf(text, file);
  const documents: PropertyNode[][] = [[]];
  for (const [i, node] of nodes.entries()) {
    if (node.type === 'property') documents.at(-1)?.push(node);
    else if (isSpring && beginsDocument(nodes, i)) documents.push([]);
  }
  return documents.map((properties) => {
    const entries = properties.map((node) => {
      const isList = isSpring && node.key.endsWith('[]');
      return { name: isList ? node.key.slice(0, -2) : node.key, value: isList ? itemsOf(node) : node.value, node };
    });
    const lines = new Map(entries.map(({ name, node }) => [name, node.startingLineNumber]));
    return {
      value: Object.fromEntries(entries.map(({ name, value }) => [name, value])),
      problem: ([name = ''], what) => ({ file, line: lines.get(String(name)) ?? 0, field: String(name), text: what }),
    };
  });
}

function nodesOf(text: string, file: string): readonly PropertiesNode[] {
  const reject = (line: number, what: string): never => {
    throw new FileError([{ file, line, field: '', text: what }]);
  };
  let nodes: readonly PropertiesNode[];
  try {
    ({ nodes } = new Properties(text));
  } catch {
    // The parser's message has no line, and quotes the value.
    const line = text
      .split('\n')
      .findIndex((each) => /^(?!\s*[#!])(?:[^\\]|\\[^u]|\\u[\da-fA-F]{4})*\\u(?![\da-fA-F]{4})/.test(each));
    return reject(line + 1, 'has \\u without four hexadecimal digits; write a backslash twice');
  }
  for (const node of nodes) {
    if (node.type === 'property' && !node.value.isWellFormed())
      reject(node.startingLineNumber, 'has a lone surrogate (\\ud800 to \\udfff); write the whole character');
  }
  return nodes;
}

/** Spring ignores a separator that is part of a longer comment. */
function beginsDocument(nodes: readonly PropertiesNode[], at: number): boolean {
  const isSeparator = (node: PropertiesNode): boolean => node.type === 'comment' && /^[#!]---\s*$/.test(node.rawLine);
  const markOf = (node: PropertiesNode | undefined): string | undefined =>
    node?.type === 'comment' && !isSeparator(node) ? node.delimiter : undefined;
  const node = nodes[at];
  if (node?.type !== 'comment' || !isSeparator(node)) return false;
  let next = at + 1;
  while (nodes[next]?.type === 'blank') next++;
  return markOf(nodes[at - 1]) !== node.delimiter && markOf(nodes[next]) === undefined;
}

/** An escaped comma belongs to its item. */
function itemsOf({ escapedValue }: PropertyNode): string[] {
  const items = escapedValue.match(/(?:[^\\,]|\\.)*,|(?:[^\\,]|\\.)+$/gs) ?? [];
  return items.map(
    (item) => new Properties(`item=${item.replace(/^((?:[^\\,]|\\.)*),$/s, '$1')}`).toObject()['item'] ?? '',
  );
}
