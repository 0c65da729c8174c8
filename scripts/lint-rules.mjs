// The project's own rules for oxlint.
import { relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { importRefusal, pathRefusal } from './layers.mjs';

/** The assertions of tap that match a string as a substring. */
const BY_SUBSTRING = new Set(['matchStrict', 'matchOnlyStrict', 'throws', 'rejects']);
/** The assertions of tap that compare strings exactly, but ignore surplus elements. */
const BY_SUBSET = new Set(['hasStrict']);
/** The assertions of tap that compare with `==`, and the strict form of each. */
const STRICT_FORMS = new Map([
  ['same', 'strictSame'],
  ['notSame', 'strictNotSame'],
  ['has', 'hasStrict'],
  ['notHas', 'notHasStrict'],
  ['match', 'matchStrict'],
  ['matchOnly', 'matchOnlyStrict'],
  ['resolveMatch', 'matchStrict'],
]);

/** The initializer of the constant that an identifier names, if this file declares it. */
function initializerOf(identifier, sourceCode) {
  let scope = sourceCode.getScope(identifier);
  while (scope !== null && !scope.set.has(identifier.name)) scope = scope.upper;
  const node = scope?.set.get(identifier.name).defs[0]?.node;
  if (node?.type !== 'VariableDeclarator' || node.id.type !== 'Identifier' || node.parent.kind !== 'const') return null;
  // A constant that begins as an empty array is filled later.
  return isEmptyArray(node.init) ? null : node.init;
}

/** The expressions that make up a pattern, at any depth. */
function partsOf(node, sourceCode) {
  if (node === null) return [];
  return [node, ...childrenOf(node, sourceCode).flatMap((child) => partsOf(child, sourceCode))];
}

function childrenOf(node, sourceCode) {
  switch (node.type) {
    case 'ObjectExpression':
      return node.properties;
    case 'Property':
      return [node.value];
    case 'ArrayExpression':
      return node.elements;
    case 'SpreadElement':
      return [node.argument];
    case 'ConditionalExpression':
      return [node.consequent, node.alternate];
    case 'LogicalExpression':
      return [node.left, node.right];
    case 'TSAsExpression':
    case 'TSSatisfiesExpression':
      return [node.expression];
    case 'Identifier':
      return [initializerOf(node, sourceCode)];
    default:
      return [];
  }
}

function isEmptyArray(node) {
  return node?.type === 'ArrayExpression' && node.elements.length === 0;
}

/** tap compares the empty string exactly. */
function isBareString({ type, value }) {
  return type === 'TemplateLiteral' || (type === 'Literal' && typeof value === 'string' && value !== '');
}

function isScalar({ raw, type, value }) {
  return type === 'Literal' && (raw === 'null' || typeof value === 'number' || typeof value === 'boolean');
}

const noLoosePattern = {
  meta: {
    messages: {
      array: 'An empty array matches any array. Use t.strictSame, or EMPTY of test/fixtures/patterns.ts.',
      string:
        'A bare string matches any text that contains it. Use t.equal, t.hasStrict, a regular expression, or exactly() or containing() of test/fixtures/patterns.ts.',
      scalar:
        'This assertion compares a number, a boolean or null with ==. Pass the error that it returns to t.hasStrict.',
      title: 'A string in this place is the title, so any error passes. Put a pattern before it.',
    },
  },
  create: (context) => ({
    CallExpression({ callee, arguments: [, pattern] }) {
      if (callee.type !== 'MemberExpression' || callee.object.name !== 't' || pattern === undefined) return;
      const { name } = callee.property;
      if (!BY_SUBSTRING.has(name) && !BY_SUBSET.has(name)) return;
      const parts = partsOf(pattern, context.sourceCode);
      if (parts.some(isEmptyArray)) context.report({ node: pattern, messageId: 'array' });
      const isOfError = name === 'throws' || name === 'rejects';
      if (isOfError && parts.some(isScalar)) context.report({ node: pattern, messageId: 'scalar' });
      if (!BY_SUBSTRING.has(name) || !parts.some(isBareString)) return;
      const isTitle = isOfError && isBareString(pattern);
      context.report({ node: pattern, messageId: isTitle ? 'title' : 'string' });
    },
  }),
};

/** Whether a call stands in a branch of an `if` that leaves out the rest of the test: the branch returns, or has an `else`. */
function endsBranch(call) {
  const statement = call.parent;
  const branch = statement.parent.type === 'BlockStatement' ? statement.parent : statement;
  if (branch.parent.type !== 'IfStatement') return false;
  const statements = branch === statement ? [statement] : branch.body;
  if (statements.some(({ type }) => type === 'ReturnStatement')) return true;
  return call.callee?.property.name === 'pass' && statements.length === 1 && branch.parent.alternate !== null;
}

const noLooseAssertion = {
  create: (context) => ({
    'MemberExpression[object.name="t"]'(node) {
      const name = node.property.name ?? node.property.value;
      if (STRICT_FORMS.has(name))
        context.report({ node, message: `t.${name} compares with ==. Use t.${STRICT_FORMS.get(name)}.` });
      if ((name === 'pass' || name === 'comment') && endsBranch(node.parent))
        context.report({ node, message: 'A test that cannot run skips: return t.plan(0, reason).' });
    },
  }),
};

const SRC = fileURLToPath(new URL('../src', import.meta.url));

const layers = {
  create(context) {
    const path = relative(SRC, context.filename).replaceAll(sep, '/');
    const report = (node, refusal) => {
      if (refusal !== null) context.report({ node, message: `${refusal} (scripts/layers.mjs).` });
    };
    if (pathRefusal(path) !== null) return { Program: (node) => report(node, pathRefusal(path)) };
    const check = ({ source }) => {
      if (!source) return;
      const isLiteral = typeof source.value === 'string';
      report(source, isLiteral ? importRefusal(path, source.value) : 'A computed import hides its layer');
    };
    return {
      ImportDeclaration: check,
      ImportExpression: check,
      ExportAllDeclaration: check,
      ExportNamedDeclaration: check,
      TSImportType: check,
      'CallExpression[callee.name="require"]': (call) => check({ source: call.arguments[0] }),
    };
  },
};

/** The globals that fake timers replace. */
const FAKED = new Set(
  'setTimeout clearTimeout setInterval clearInterval setImmediate clearImmediate queueMicrotask performance'.split(' '),
);
const FAKED_MEMBERS = new Set(['Date.now', 'process.nextTick', 'process.hrtime', 'AbortSignal.timeout']);

/** Keeps code that an embedded cluster or the client runs independent of the globals of a test runner. */
const embeddable = {
  create(context) {
    const faked = (node) => context.report({ node, message: 'Fake timers replace this. Use src/base/timers.ts.' });
    const isImported = (node) => {
      let scope = context.sourceCode.getScope(node);
      while (scope !== null && !scope.set.has(node.name)) scope = scope.upper;
      return (scope?.set.get(node.name).defs.length ?? 0) > 0;
    };
    return {
      ImportDeclaration: (node) => /^(node:)?timers(\/|$)/.test(node.source.value) && faked(node),
      Identifier(node) {
        if (!FAKED.has(node.name)) return;
        const { parent } = node;
        const isName =
          parent.property === node || parent.imported === node || (parent.key === node && !parent.shorthand);
        if (isName ? parent.object?.name === 'globalThis' : !isImported(node)) faked(node);
      },
      MemberExpression: (node) => FAKED_MEMBERS.has(`${node.object.name}.${node.property.name}`) && faked(node),
      'NewExpression[callee.name="Date"]': (node) => node.arguments.length === 0 && faked(node),
      'BinaryExpression[operator="instanceof"]'(node) {
        if (!/^(Aggregate|Range|Syntax|Type)?Error$/.test(node.right.name)) return;
        context.report({ node, message: "Node's errors fail this test under Jest. Use src/base/errors/is-error.ts." });
      },
    };
  },
};

// oxlint-disable-next-line import/no-default-export -- oxlint loads a plugin from its default export.
export default {
  meta: { name: 'kvorum' },
  rules: { embeddable, layers, 'no-loose-assertion': noLooseAssertion, 'no-loose-pattern': noLoosePattern },
};
