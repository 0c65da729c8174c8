/**
 * Writes the type test of a release from its declarations: `node dist/test/compat/pinned/record-members.js <release> <checkout>`.
 * `checkout` is a complete build of that release. The test pins the members of `ReplicaNode.router` and `ReplicaNode.replica`,
 * and those of the objects that they expose. It names no class or file, so these may change.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import {
  API,
  ModifierFlags,
  SignatureKind,
  SymbolFlags,
  TypeFlags,
  type Checker,
  type Signature,
  type Symbol as Member,
  type Type,
} from 'typescript/unstable/sync';
import { assert, assertDefined } from '../../../src/base/assert.js';
import { projectRoot } from '../../fixtures/project-root.js';
import { RELEASES } from '../build.js';

const ROOTS = ['router', 'replica'];
const CONTAINERS = /^(Promise|(Readonly)?(Map|Set)|Iterable|IterableIterator)$/;
const PRIMITIVES = [
  [TypeFlags.StringLike, 'string'],
  [TypeFlags.NumberLike, 'number'],
  [TypeFlags.BigIntLike, 'bigint'],
  [TypeFlags.BooleanLike, 'boolean'],
  [TypeFlags.Null, 'null'],
  [TypeFlags.Undefined, 'undefined'],
  [TypeFlags.Void, 'void'],
  [TypeFlags.Never, 'never'],
] as const;

/** An object whose members are pinned, with the first path that reaches it from the node. */
interface Pinned {
  readonly type: Type;
  readonly name: string;
  readonly path: readonly string[];
}

function union(parts: readonly string[]): string {
  const distinct = [...new Set(parts)];
  const possible = distinct.length > 1 ? distinct.filter((part) => part !== 'never') : distinct;
  return possible.length === 1 ? possible.join('') : possible.map((part) => `(${part})`).join(' | ');
}

function primitiveOf(type: Type): string | undefined {
  if (type.isIntersectionType()) return type.getTypes().map(primitiveOf).find(Boolean);
  return PRIMITIVES.find(([flags]) => (type.flags & flags) !== 0)?.[1];
}

function isPublic({ name, valueDeclaration }: Member): boolean {
  const { modifierFlags = 0 } = (valueDeclaration?.resolve() ?? {}) as { readonly modifierFlags?: number };
  return /^[a-z]\w*$/i.test(name) && (modifierFlags & ModifierFlags.NonPublicAccessibilityModifier) === 0;
}

function isOptional({ flags }: Member): boolean {
  return (flags & SymbolFlags.Optional) !== 0;
}

/** Prints types as structures that every compatible later declaration is assignable to. */
class Shapes {
  readonly pinned = new Map<string, Pinned>();
  readonly #checker: Checker;

  constructor(checker: Checker) {
    this.#checker = checker;
  }

  membersOf(type: Type): readonly Member[] {
    const members = this.#checker.getPropertiesOfType(type).filter(isPublic);
    return members.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  }

  typeOf(member: Member): Type {
    return assertDefined(this.#checker.getTypeOfSymbol(member), `${member.name} has a type`);
  }

  /** A value that a program gets. Literals and brands are widened. An object is pinned if `path` is given, or it already is. */
  output(type: Type, path?: readonly string[]): string {
    const parts = type.isUnionType() ? type.getTypes() : [type];
    const shapes = parts.map((part) => this.#builtIn(part, path));
    const objects = parts.filter((_, at) => shapes[at] === undefined);
    const others = shapes.filter((shape) => shape !== undefined);
    if (objects.length === 0) return union(others);
    const key = objects.map(({ id }) => id).join();
    // Of a union, a program can use the members that all its objects have.
    const whole = objects.length === 1 ? objects[0] : this.#checker.getNonNullableType(type);
    if (path !== undefined && whole !== undefined && !this.pinned.has(key) && this.membersOf(whole).length > 0) {
      const name = path.map((word) => word.charAt(0).toUpperCase() + word.slice(1)).join('');
      this.pinned.set(key, { type: whole, name, path });
    }
    return union([this.pinned.get(key)?.name ?? 'object', ...others]);
  }

  /** The shape of a primitive, function or container; undefined for other objects. */
  #builtIn(type: Type, path?: readonly string[]): string | undefined {
    const primitive = primitiveOf(type);
    if (primitive !== undefined) return primitive;
    if (!type.isObjectType() && !type.isIntersectionType()) return 'unknown';
    const signatures = this.#checker.getSignaturesOfType(type, SignatureKind.Call).map((signature) => {
      const result = this.output(this.#resultOf(signature), path);
      return `(${this.#parameters(signature, (each) => this.#input(each))}) => ${result}`;
    });
    if (signatures.length > 0) return signatures.map((signature) => `(${signature})`).join(' & ');
    const name = type.getSymbol()?.name ?? '';
    if (name === 'Uint8Array' || name === 'Buffer') return 'Uint8Array';
    if (!type.isTypeReference()) return undefined;
    const of = (count?: number): string[] =>
      this.#checker
        .getTypeArguments(type)
        .slice(0, count)
        .map((each) => this.output(each, path));
    if (this.#checker.isTupleType(type)) return `readonly [${of().join()}]`;
    if (this.#checker.isArrayType(type)) return `readonly (${of(1).join()})[]`;
    if (name === 'Generator') return `Iterable<${of(1).join()}>`;
    return CONTAINERS.test(name) ? `${name}<${of(name.endsWith('Map') ? 2 : 1).join()}>` : undefined;
  }

  /** A value that a program passes. Objects and branded values become `never`, which pins only their position. */
  #input(type: Type): string {
    if (type.isUnionType()) return union(type.getTypes().map((part) => this.#input(part)));
    if (type.isIntersectionType()) return 'never';
    if (type.isLiteralType() && !type.isBooleanLiteralType()) return this.#checker.typeToString(type);
    if (type.getSymbol()?.name === 'Uint8Array') return 'Uint8Array';
    if (type.isTypeReference() && type.getSymbol()?.name === 'ReadonlyArray') {
      const elements = this.#checker.getTypeArguments(type).slice(0, 1);
      return `readonly (${elements.map((element) => this.#input(element)).join()})[]`;
    }
    const [callback] = this.#checker.getSignaturesOfType(type, SignatureKind.Call);
    if (callback === undefined) return primitiveOf(type) ?? 'never';
    return `(${this.#parameters(callback, (each) => this.output(each))}) => ${this.#input(this.#resultOf(callback))}`;
  }

  #resultOf(signature: Signature): Type {
    return assertDefined(this.#checker.getReturnTypeOfSignature(signature), 'a function has a result');
  }

  #parameters(signature: Signature, shapeOf: (type: Type) => string): string {
    const parameters = signature.getParameters();
    const printed = parameters.map((parameter, at) => {
      const name = parameter.name.startsWith('__') ? 'options' : parameter.name;
      if (signature.hasRestParameter && at === parameters.length - 1) return `...${name}: never`;
      const { questionToken } = (parameter.valueDeclaration?.resolve() ?? {}) as { readonly questionToken?: object };
      const shape = shapeOf(this.typeOf(parameter));
      if (questionToken === undefined) return `${name}: ${shape}`;
      return `${name}?: ${shape === 'undefined' ? 'never' : shape.replace(/^\(undefined\) \| /, '')}`;
    });
    return printed.join();
  }
}

function typeTest(release: string, checker: Checker, node: Type): string {
  const shapes = new Shapes(checker);
  for (const member of shapes.membersOf(node))
    if (ROOTS.includes(member.name)) shapes.output(shapes.typeOf(member), [member.name]);
  const interfaces: string[] = [];
  const optionals: string[] = [];
  // The loop also visits the objects that it adds: those of the roots' members.
  for (const { name, path, type } of shapes.pinned.values()) {
    const members = shapes.membersOf(type);
    const lines = members.map((member) => {
      const shape = shapes.output(shapes.typeOf(member), path.length === 1 ? [...path, member.name] : undefined);
      return `${member.name}${isOptional(member) ? '?' : ''}: ${shape};`;
    });
    interfaces.push(`interface ${name} {\n${lines.join('\n')}\n}`);
    const optional = members.filter(isOptional).map((member) => `'${member.name}'`);
    const reached = `Exposed<ReplicaNode${path.map((word) => `['${word}']`).join('')}>`;
    if (optional.length > 0) optionals.push(`Pick<${reached}, ${optional.join(' | ')}>`);
  }
  return `/** A type test, which record-members.ts has written from the declarations of release ${release}. Never edit it to make it compile. */
    import type { ReplicaNode } from '../../../src/index.js';
    import type { Exposed, Keeps } from './member-types.js';

    export type Members = Keeps<ReplicaNode, { router: Router; replica: Replica }>;

    /** An object without an optional member is still assignable, so these are looked up by name. */
    export type OptionalMembers = [${optionals.join()}];

    ${interfaces.join('\n\n')}`;
}

const [release = '', checkout] = process.argv.slice(2);
assert(
  RELEASES.some((commit) => commit === release) && checkout !== undefined,
  'the arguments are a release and its checkout',
);
const index = resolve(checkout, 'dist/src/index.d.ts');
const scratch = mkdtempSync(join(tmpdir(), 'kvorum-members-'));
const config = join(scratch, 'tsconfig.json');
const compilerOptions = { typeRoots: [join(projectRoot(), 'node_modules/@types')] };
writeFileSync(
  config,
  JSON.stringify({ extends: resolve(checkout, 'tsconfig.json'), compilerOptions, include: [], files: [index] }),
);
const api = new API();
try {
  const project = api.updateSnapshot({ openProjects: [config] }).getProject(config);
  const { checker, program } = assertDefined(project, 'the declarations load');
  const file = assertDefined(program.getSourceFile(index), `${index} exists`);
  const module = assertDefined(checker.getSymbolAtLocation(file), 'it is a module');
  const node = assertDefined(checker.getMemberInModuleExports(module, 'ReplicaNode'), 'it exports ReplicaNode');
  const path = join(projectRoot(), `test/compat/pinned/${release}.members.ts`);
  writeFileSync(path, typeTest(release, checker, checker.getDeclaredTypeOfSymbol(checker.getAliasedSymbol(node))));
  execFileSync(join(projectRoot(), 'node_modules/.bin/oxfmt'), [path]);
  process.stdout.write(`${path}\n`);
} finally {
  api.close();
  rmSync(scratch, { recursive: true });
}
