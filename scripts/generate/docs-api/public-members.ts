import type { Function as FunctionNode, Node, TSMethodSignature } from 'oxc-parser';
import type { Declaration, SourceModule } from './source-module.ts';

export interface Member {
  readonly name: string;
  readonly kind: 'field' | 'method' | 'static' | 'constructor';
  readonly isOptional: boolean;
  /** The type of a field, or the parameters and result of a method. */
  readonly type: string;
  readonly comment: string;
  /** Where the names in `type` are defined or imported. */
  readonly module: SourceModule;
}

/** The members that users see, with the inherited ones. Empty for a type that is not an object. */
export function membersOf({ module, node }: Declaration): readonly Member[] {
  return membersIn(node, module);
}

/** The types that a declaration extends, and whose members are unknown, such as `Error`. */
export function foreignBasesOf({ module, node }: Declaration): readonly string[] {
  if (node.type === 'ClassDeclaration') return node.superClass === null ? [] : [module.text(node.superClass)];
  if (node.type !== 'TSInterfaceDeclaration') return [];
  return node.extends.flatMap((base) => {
    if (membersIn(base, module).length === 0) return module.text(base);
    const declaration = module.find(module.text(base.expression));
    return declaration === undefined ? [] : foreignBasesOf(declaration);
  });
}

export function signatureOf(node: FunctionNode | TSMethodSignature, module: SourceModule): string {
  const parameters = node.params.map((each) =>
    each.type === 'AssignmentPattern' ? module.text(each.left).replace(/:|$/, '?$&') : module.text(each),
  );
  const [generics, result] = [node.typeParameters, node.returnType].map((each) => (each ? module.text(each) : ''));
  return `${generics}(${parameters.join(', ')})${result}`;
}

function membersIn(node: Node, module: SourceModule): readonly Member[] {
  if (node.type === 'TSTypeAliasDeclaration') return membersIn(node.typeAnnotation, module);
  if (node.type === 'TSTypeLiteral') return node.members.flatMap((each) => memberOf(each, module) ?? []);
  if (node.type === 'ClassDeclaration') return node.body.body.flatMap((each) => memberOf(each, module) ?? []);
  if (node.type === 'TSInterfaceDeclaration') {
    const all = [
      ...node.body.body.flatMap((each) => memberOf(each, module) ?? []),
      ...node.extends.flatMap((base) => membersIn(base, module)),
    ];
    return all.filter((member) => member.kind !== 'field' || all.find(({ name }) => name === member.name) === member);
  }
  if (node.type !== 'TSTypeReference' && node.type !== 'TSInterfaceHeritage') return [];
  const name = module.text(node.type === 'TSTypeReference' ? node.typeName : node.expression);
  const [source, keys] = node.typeArguments?.params ?? [];
  if ((name === 'Pick' || name === 'Omit') && source !== undefined && keys !== undefined) {
    const listed = module.text(keys);
    if (!listed.includes("'")) return [];
    return membersIn(source, module).filter((each) => listed.includes(`'${each.name}'`) === (name === 'Pick'));
  }
  const declaration = module.find(name);
  return declaration === undefined ? [] : membersOf(declaration);
}

function memberOf(node: Node, module: SourceModule): Member | undefined {
  const comment = module.commentOf(node);
  if (!('key' in node) || node.key.type !== 'Identifier' || comment.includes('@internal')) return undefined;
  const common = { name: node.key.name, isOptional: 'optional' in node && node.optional === true, comment, module };
  const field = (type: Node | null | undefined): Member => ({
    ...common,
    kind: 'field',
    type: type ? module.text(type) : '',
  });
  if (node.type === 'TSPropertySignature') return field(node.typeAnnotation?.typeAnnotation);
  if (node.type === 'PropertyDefinition') return field(node.typeAnnotation?.typeAnnotation ?? node.value);
  if (node.type === 'TSMethodSignature') return { ...common, kind: 'method', type: signatureOf(node, module) };
  if (node.type !== 'MethodDefinition' || node.kind === 'set') return undefined;
  if (node.kind === 'get') return field(node.value.returnType?.typeAnnotation);
  return { ...common, kind: node.static ? 'static' : node.kind, type: signatureOf(node.value, module) };
}
