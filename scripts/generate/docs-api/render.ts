import { allMethods, type Method } from '../../../src/registry/api/methods/all.ts';
import { commonErrors } from '../../../src/registry/api/methods/errors.ts';
import { reasonCodes } from '../../../src/domain/errors.ts';
import type { EnumText, FieldText, Interface, MessageText, MethodText, TypeText } from './interface.ts';
import { layOut } from './sections.ts';

const sharedTitle = 'Shared types';
const anyCallTitle = 'Errors of any call';

const opening = [
  '# API reference',
  '',
  'Generated from the comments of the proto files by `npm run docs:api`: edit those, not this page.',
  '',
  '- All names are in the package `rollcall.v1`. A field that is left out has the zero value of its type: 0, `""`, ' +
    'false, an empty list, the first value of an enum. Only a field marked *optional* tells absent from zero.',
  '- No `uint64` of Rollcall exceeds 2^53 - 1, so a double holds it exactly. Only `flags`, `ping_id` and `watch_id` ' +
    'may: the member returns them as you sent them.',
  '- Times and durations are in milliseconds.',
  '- Ignore fields and enum values that your client does not know: they come from a newer member.',
].join('\n');

/** The page as Markdown. Throws if a method has no entry, or if two headings collide. */
export function renderPage(all: Interface): string {
  const sections = layOut(all);
  const page = new Page(new Set(all.types.map((type) => type.name)));
  const parts = [opening, `From ${all.files.map((file) => `[\`${file}\`](../../${file})`).join(', ')}.`];
  const body: string[] = [];
  for (const service of all.services) {
    body.push(page.heading(2, service.name), page.prose(service.comment));
    for (const method of service.methods) body.push(...page.method(method, sections.ofMethod.get(method.name) ?? []));
  }
  body.push(page.heading(2, sharedTitle), 'Types that several methods use.');
  for (const type of sections.shared) body.push(...page.type(3, type));
  body.push(page.heading(2, anyCallTitle));
  body.push(
    `${reasonLinks(commonErrors)}. Each method lists its further errors. If an error has \`RetryInfo\`, retry after the ` +
      'delay that it gives.',
  );
  parts.push(page.contents(), ...body);
  return `${parts.filter((part) => part !== '').join('\n\n')}\n`;
}

class Page {
  readonly #types: ReadonlySet<string>;
  readonly #headings: { readonly level: number; readonly title: string; readonly anchor: string }[] = [];

  constructor(types: ReadonlySet<string>) {
    this.#types = types;
  }

  heading(level: number, title: string): string {
    const anchor = anchorOf(title);
    if (this.#headings.some((other) => other.anchor === anchor)) throw new Error(`two headings give #${anchor}`);
    this.#headings.push({ level, title, anchor });
    return `${'#'.repeat(level)} ${title}`;
  }

  /** A line for each service, method and shared type; the types of one method stand in its line. */
  contents(): string {
    let text = '';
    for (const { level, title, anchor } of this.#headings) {
      const link = `[${title.slice(title.indexOf('.') + 1)}](#${anchor})`;
      text += level === 4 ? ` · ${link}` : `\n${level === 3 ? '  ' : ''}- ${link}`;
    }
    return text.trimStart();
  }

  method(method: MethodText, types: readonly TypeText[]): string[] {
    const { name, path, comment, request, requestStream, response, responseStream } = method;
    const taken = `${requestStream ? 'a stream of ' : ''}${this.#typeLink(request)}`;
    const given = `${responseStream ? 'a stream of ' : ''}${this.#typeLink(response)}`;
    const entry = allMethods.find((each) => each.path === path);
    if (entry === undefined) throw new Error(`${name} has no entry in src/registry/api/methods`);
    return [
      this.heading(3, name),
      this.prose(comment),
      `\`${path}\` takes ${taken} and returns ${given}.`,
      errorsOf(entry),
      ...types.flatMap((type) => this.type(4, type)),
    ];
  }

  type(level: number, type: TypeText): string[] {
    const head = [this.heading(level, type.name), this.prose(type.comment)];
    return type.kind === 'enum' ? [...head, enumTable(type)] : [...head, this.#fieldTable(type), ...choices(type)];
  }

  prose(comment: string): string {
    return markdown(comment);
  }

  #fieldTable(message: MessageText): string {
    if (message.fields.length === 0) return 'No fields.';
    return table(
      ['no.', 'field', 'type', 'meaning'],
      message.fields.map((field) => [
        `${field.number}`,
        `\`${field.name}\``,
        this.#fieldType(field),
        markdown(field.comment),
      ]),
    );
  }

  #fieldType(field: FieldText): string {
    const type = this.#typeLink(field.type);
    const of = field.choice === '' ? '' : `, of \`${field.choice}\``;
    switch (field.label) {
      case 'single':
        return `${type}${of}`;
      case 'map':
        return `map of ${field.keyType} to ${type}`;
      case 'optional':
      case 'repeated':
        return `${field.label} ${type}`;
    }
  }

  #typeLink(type: string): string {
    return this.#types.has(type) ? `[${type}](#${anchorOf(type)})` : type;
  }
}

function errorsOf({ errors: reasons, errorNote: note }: Method): string {
  const any = `those of [any call](#${anchorOf(anyCallTitle)})`;
  const list = reasons.length === 0 ? `**Errors**: ${any}.` : `**Errors**: ${reasonLinks(reasons)}, and ${any}.`;
  return note === undefined ? list : `${list} ${markdown(note)}`;
}

function reasonLinks(reasons: readonly string[]): string {
  return reasons.map(reasonLink).join(', ');
}

/** Links to the row of the reason in docs/reference/errors.md. */
function reasonLink(reason: string): string {
  return `[${reason}](errors.md#${reason.toLowerCase()})`;
}

function choices(message: MessageText): string[] {
  return message.choices.map(({ name, comment, fields }) => {
    const names = fields.map((field) => `\`${field}\``).join(', ');
    return `\`${name}\` is one of ${names}. ${markdown(comment)}`.trimEnd();
  });
}

function enumTable(type: EnumText): string {
  const rows = type.values.map(({ name, number, comment }) => [`${number}`, `\`${name}\``, markdown(comment)]);
  return table(['no.', 'value', 'meaning'], rows);
}

function table(header: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
  return [line(header), `|${'---|'.repeat(header.length)}`, ...rows.map(line)].join('\n');
}

/** Escapes a comment for Markdown; error reasons become links. */
function markdown(comment: string): string {
  const parts = comment.split(/(`[^`]*`)/);
  return parts.map((part, i) => (i % 2 === 1 ? part : plain(part))).join('');
}

function plain(text: string): string {
  return text.replace(/[*<>~[\]]/g, '\\$&').replace(/\b[a-zA-Z]+(?:_[a-zA-Z]+)*\b/g, (word) => {
    if (Object.hasOwn(reasonCodes, word)) return reasonLink(word);
    return word.includes('_') ? `\`${word}\`` : word;
  });
}

/** Derives a heading's anchor as Markdown renderers do. */
function anchorOf(title: string): string {
  return title
    .toLowerCase()
    .replace(/[^\w\- ]/g, '')
    .replaceAll(' ', '-');
}
