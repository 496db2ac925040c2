import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type Comment, type ModuleExportName, type Node, parseSync, type Span } from 'oxc-parser';

/** A top-level class, interface, type, function or constant. */
export interface Declaration {
  readonly name: string;
  readonly node: Node;
  readonly comment: string;
  readonly module: SourceModule;
}

const modules = new Map<string, SourceModule>();

/** A parsed TypeScript file. It follows names through relative imports, and parses only the files on the way. */
export class SourceModule {
  readonly #path: string;
  readonly #text: string;
  readonly #comments: readonly Comment[];
  readonly #declarations = new Map<string, Declaration>();
  /** The name is undefined for `import * as`. */
  readonly #imports = new Map<string, { readonly from: string; readonly name: string | undefined }>();
  readonly #exportedNames: string[] = [];
  readonly #exportedModules: string[] = [];

  static at(path: string): SourceModule {
    const module = modules.get(path) ?? new SourceModule(path);
    modules.set(path, module);
    return module;
  }

  private constructor(path: string) {
    this.#path = path;
    this.#text = readFileSync(path, 'utf8');
    const { comments, errors, program } = parseSync(path, this.#text);
    if (errors.length > 0) throw new Error(`${path}: ${errors[0]?.message}`);
    this.#comments = comments;
    for (const statement of program.body) this.#read(statement);
  }

  exports(): readonly Declaration[] {
    return [
      ...this.#exportedNames.flatMap((name) => this.find(name) ?? []),
      ...this.#exportedModules.flatMap((from) => this.#imported(from)?.exports() ?? []),
    ];
  }

  /** What a name such as `Lock` or `types.Lock` means here. Undefined for globals and for other packages. */
  find(qualifiedName: string): Declaration | undefined {
    const [name = '', member] = qualifiedName.split('.');
    const imported = this.#imports.get(name);
    if (imported === undefined) return this.#declarations.get(name);
    const exported = this.#imported(imported.from)?.exports();
    return exported?.find((each) => each.name === (imported.name ?? member));
  }

  text({ start, end }: Span): string {
    return this.#text.slice(start, end);
  }

  /** The documentation comment directly before a node, without its asterisks. */
  commentOf({ start }: Span): string {
    const comment = this.#comments.findLast(({ end }) => end <= start);
    if (comment?.value.startsWith('*') !== true || this.#text.slice(comment.end, start).trim() !== '') return '';
    return comment.value.replaceAll(/^ *\* ?/gm, '').trim();
  }

  #imported(from: string): SourceModule | undefined {
    return /^\..*\.ts$/.test(from) ? SourceModule.at(join(dirname(this.#path), from)) : undefined;
  }

  #read(statement: Node): void {
    if (statement.type === 'ImportDeclaration') {
      for (const each of statement.specifiers) {
        const name = each.type === 'ImportSpecifier' ? nameOf(each.imported) : undefined;
        this.#imports.set(each.local.name, { from: statement.source.value, name });
      }
    } else if (statement.type === 'ExportAllDeclaration') {
      this.#exportedModules.push(statement.source.value);
    } else if (statement.type === 'ExportNamedDeclaration') {
      const { declaration, source, specifiers } = statement;
      if (declaration !== null) this.#exportedNames.push(...this.#declare(declaration, statement));
      for (const { exported, local } of specifiers) {
        if (source !== null) this.#imports.set(nameOf(exported), { from: source.value, name: nameOf(local) });
        this.#exportedNames.push(nameOf(exported));
      }
    } else {
      this.#declare(statement, statement);
    }
  }

  /** Returns the declared names. */
  #declare(declaration: Node, statement: Span): readonly string[] {
    const nodes: readonly Node[] =
      declaration.type === 'VariableDeclaration' ? declaration.declarations : [declaration];
    return nodes.flatMap((node) => {
      if (!('id' in node) || node.id?.type !== 'Identifier') return [];
      const { name } = node.id;
      this.#declarations.set(name, { name, node, comment: this.commentOf(statement), module: this });
      return name;
    });
  }
}

function nameOf(name: ModuleExportName): string {
  return name.type === 'Literal' ? name.value : name.name;
}
