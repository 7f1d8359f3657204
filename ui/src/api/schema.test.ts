// Checks every API call in src against the response schemas from which the server builds its OpenAPI document.
// It ignores null and whether a field is optional, because the schemas allow null for every Go slice, map and pointer.
import * as ast from 'typescript/ast';
import { API, SymbolFlags, type Type, TypeFlags } from 'typescript/sync';
import { afterAll, expect, test } from 'vitest';
import handlers from '../../../controller/openapi/handlers.json';

interface Schema {
  $ref?: string;
  type?: string | string[];
  anyOf?: Schema[];
  items?: Schema;
  properties?: Record<string, Schema>;
  additionalProperties?: Schema;
}

interface Route {
  values?: Schema[];
  data?: Schema[];
}

interface Call {
  node: ast.Node;
  /** For example "GET /v3/console/ext/bulk/:". A colon stands for a value that is known only at run time. */
  endpoint: string;
  response?: Type | undefined;
}

const { routes, schemas } = handlers as unknown as { routes: Record<string, Route>; schemas: Record<string, Schema> };

const src = decodeURIComponent(new URL('..', import.meta.url).pathname);
const api = new API({ cwd: src });
afterAll(() => api.close());
const { checker, program } = api.createSnapshot({ openProjects: [`${src}../tsconfig.json`] }).getProjects()[0]!;

const membersOf = (type: Type): readonly Type[] => (type.isUnionType() ? type.getTypes() : [type]);

function descendants(node: ast.Node, found: ast.Node[] = []): ast.Node[] {
  found.push(node);
  node.forEachChild((child) => void descendants(child, found));
  return found;
}

/** Returns the strings to which an expression can evaluate. */
function stringsOf(node: ast.Node): string[] {
  if (ast.isStringLiteral(node)) return [node.text];
  if (ast.isTemplateExpression(node)) {
    return node.templateSpans.reduce(
      (heads, span) => heads.flatMap((head) => stringsOf(span.expression).map((value) => head + value + span.literal.text)),
      [node.head.text],
    );
  }
  return membersOf(checker.getTypeAtLocation(node)!).map((type) => (type.isStringLiteralType() ? type.value : ':'));
}

/** Returns the endpoints of a request object, which is an object literal with a method and a path. */
function endpointsOf(node: ast.Node): string[] {
  if (!ast.isObjectLiteralExpression(node)) return [];
  const [method, path] = ['method', 'path'].map((name) => {
    const field = node.properties.find((property) => 'name' in property && property.name?.getText() === name);
    if (!field || !ast.isShorthandPropertyAssignment(field)) return field && ast.isPropertyAssignment(field) ? field.initializer : undefined;
    return checker.getShorthandAssignmentValueSymbol(field)?.valueDeclaration?.resolve();
  });
  if (path?.getText().endsWith('/dry-run`')) return ['* /dry-run'];
  if (!method || !path) return [];
  return stringsOf(method).flatMap((verb) => (/^[A-Z]+$/.test(verb) ? stringsOf(path).map((value) => `${verb} /${value}`) : []));
}

/** Returns the endpoints of the request objects in an expression, including those in the variables and functions of type Write that it uses. */
function traceEndpoints(node: ast.Node, seen = new Set<number>()): string[] {
  return descendants(node).flatMap((child) => {
    if (!ast.isIdentifier(child)) return endpointsOf(child);
    const symbol = checker.getSymbolAtLocation(child);
    if (!symbol || seen.has(symbol.id) || !/\bWrite\b/.test(checker.typeToString(checker.getTypeAtLocation(child)!))) return [];
    seen.add(symbol.id);
    const target = symbol.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
    const declaration = target.valueDeclaration?.resolve();
    return declaration ? traceEndpoints(declaration, seen) : [];
  });
}

/** The functions of http.ts that take a path, and their methods. */
const methods: Record<string, string> = { get: 'GET', address: 'GET', post: 'POST', postFile: 'POST', put: 'PUT', del: 'DELETE' };

/** The functions that take a request object and the type of its response, and the position of that object. */
const senders: Record<string, number> = { quiet: 0, perform: 0, usePreviewedWrite: 1 };

function callsIn(file: string): Call[] {
  const source = program.getSourceFile(file)!;
  const nodes = descendants(source);
  const imported = new Map(
    source.statements
      .filter((statement) => ast.isImportDeclaration(statement) && /\/http'$/.test(statement.moduleSpecifier.getText()))
      .flatMap((statement) => descendants(statement).filter(ast.isImportSpecifier))
      .map(({ name, propertyName }) => [name.text, methods[(propertyName ?? name).text]]),
  );
  return nodes.flatMap((node): Call[] => {
    if (!ast.isCallExpression(node) || !ast.isIdentifier(node.expression)) return endpointsOf(node).map((endpoint) => ({ node, endpoint }));
    const method = imported.get(node.expression.text);
    if (method) {
      const result = checker.getTypeAtLocation(node)!;
      const response = result.isTypeReference() ? checker.getTypeArguments(result)[0] : undefined;
      return stringsOf(node.arguments[0]!).map((path) => ({ node, endpoint: `${method} /${path}`, response }));
    }
    const declared = node.typeArguments?.[0];
    if (!declared || !Object.hasOwn(senders, node.expression.text)) return [];
    const endpoints = traceEndpoints(node.arguments[senders[node.expression.text]!]!);
    return (endpoints.length ? endpoints : ['(unknown)']).map((endpoint) => ({ node, endpoint, response: checker.getTypeFromTypeNode(declared) }));
  });
}

const routesByEndpoint = new Map(Object.entries(routes).map(([key, route]) => [key.replace(/:\w+/g, ':'), route]));

// The console's own routes are listed without their prefix.
const routeOf = (endpoint: string) => routesByEndpoint.get(endpoint.replace(' /v3/console/ext/', ' /')) ?? routesByEndpoint.get(endpoint);

const responsesOf = (route: Route) => [...(route.values ?? []), ...(route.data ?? [])];

/** Resolves references and unions. A schema without a type accepts any value. */
const alternatives = (schema: Schema): Schema[] =>
  schema.$ref ? alternatives(schemas[schema.$ref.split('/').at(-1)!]!) : (schema.anyOf?.flatMap(alternatives) ?? [schema]);

const jsonTypes = (schema: Schema) => [schema.type ?? []].flat().map((name) => name.replace('integer', 'number'));

function jsonTypeOf(type: Type): string {
  if (type.isIntersectionType()) return jsonTypeOf(type.getTypes()[0]!);
  if (type.flags & TypeFlags.StringLike) return 'string';
  if (type.flags & TypeFlags.NumberLike) return 'number';
  if (type.flags & TypeFlags.BooleanLike) return 'boolean';
  return checker.isArrayLikeType(type) ? 'array' : 'object';
}

const unchecked = TypeFlags.Unknown | TypeFlags.Any | TypeFlags.Null | TypeFlags.Undefined | TypeFlags.Void | TypeFlags.Never;

/** Compares a declared type with the schemas of its value. It returns the mismatches, and the fields whose schema has no type. */
function compare(declared: Type, expected: Schema[]): { mismatches: string[]; untyped: string[] } {
  const mismatches = new Set<string>();
  const untyped = new Set<string>();
  const seen = new Set<string>();
  const visit = (type: Type, candidates: Schema[], at: string): void => {
    const all = candidates.flatMap(alternatives);
    for (const member of membersOf(type)) {
      if (member.flags & unchecked) continue;
      const name = jsonTypeOf(member);
      const matching = all.filter((schema) => jsonTypes(schema).includes(name));
      if (!all.length || all.some((schema) => !schema.type)) untyped.add(at);
      else if (!matching.length) mismatches.add(`${at} is declared as ${name}, but the server sends ${[...new Set(all.flatMap(jsonTypes))].join(' or ')}`);
      else if (name === 'array' || name === 'object') {
        const key = `${member.id} ${JSON.stringify(matching)}`; // Types can be recursive.
        if (seen.has(key)) continue;
        seen.add(key);
        (name === 'array' ? visitItems : visitFields)(member, matching, at);
      }
    }
  };
  const visitItems = (type: Type, arrays: Schema[], at: string) => {
    const items = arrays.map((schema) => schema.items ?? {});
    for (const item of type.isTypeReference() ? checker.getTypeArguments(type) : []) visit(item, items, `${at}[]`);
  };
  const visitFields = (type: Type, objects: Schema[], at: string) => {
    const others = (schema: Schema) => schema.additionalProperties ?? (schema.properties ? [] : {});
    for (const field of checker.getPropertiesOfType(type)) {
      const found = objects.flatMap((schema) => schema.properties?.[field.name] ?? others(schema));
      if (found.length) visit(checker.getTypeOfSymbol(field)!, found, `${at}.${field.name}`);
      else mismatches.add(`${at}.${field.name} is declared, but the server does not send it`);
    }
    const values = objects.flatMap((schema) => [...Object.values(schema.properties ?? {}), others(schema)].flat());
    for (const index of checker.getIndexInfosOfType(type)) visit(index.valueType, values, `${at}.*`);
  };
  visit(declared, expected, 'data');
  return { mismatches: [...mismatches], untyped: [...untyped] };
}

function check({ endpoint, response }: Call): ReturnType<typeof compare> {
  const route = routeOf(endpoint.replace(/\/propose$/, ''));
  if (!route) return { mismatches: ['the endpoint does not exist, or its path is not a constant'], untyped: [] };
  if (!response || endpoint.endsWith('/propose')) return { mismatches: [], untyped: [] };
  // A write that needs approval returns a change request instead of its result.
  const proposed = response.isUnionType() && response.getTypes().some((type) => type.getSymbol()?.name === 'ChangeRequest');
  return compare(response, [route, ...(proposed ? [routes['* /propose']!] : [])].flatMap(responsesOf));
}

function position(node: ast.Node): string {
  const source = node.getSourceFile();
  return `${source.fileName.slice(src.length)}:${source.text.slice(0, node.getStart()).split('\n').length}`;
}

const calls = program
  .getRootFileNames()
  .filter((file) => !/\.test\.ts$|\/api\/http\.ts$/.test(file))
  .flatMap(callsIn);
const results = calls.map((call) => ({ ...call, ...check(call) }));

test('every call uses an existing endpoint and declares only fields that the server sends', () => {
  expect(results.flatMap(({ node, endpoint, mismatches }) => mismatches.map((text) => `${position(node)}: ${endpoint}: ${text}`))).toEqual([]);
});

// The check cannot verify these fields. Give a new field a type in Go instead of extending this list.
const untypedFields: Record<string, RegExp> = {
  'GET /v3/admin/governance/rule/kinds': /\.(default|value)$/,
  'GET /v3/console/ext/overview': /^data\.tiles\./,
  'GET /v3/console/ext/timeline': /\.(before|after)$/,
  'GET /v3/console/ext/bulk/:': /\.(before|after|target)$/,
  'POST /v3/console/ext/bulk/:/apply': /\.(before|after|target)$/,
  'POST /v3/console/ext/bulk/:/undo-plan': /\.(before|after|target)$/,
  'POST /v3/console/ext/bulk/plan': /\.(before|after|target)$/,
};

test('only the listed fields have no type in the schema', () => {
  const found = results.flatMap(({ endpoint, untyped }) =>
    untyped.filter((field) => !untypedFields[endpoint]?.test(field)).map((field) => `${endpoint}: ${field}`),
  );
  expect(found).toEqual([]);
});

const callTo = (wanted: string) => calls.find(({ endpoint, response }) => endpoint === wanted && response)!;

test.each([
  ['a path with a variable', 'GET /v3/console/ext/bulk/:'],
  ['a request object', 'GET /v3/console/ext/me'],
  ['a write that a page performs', 'POST /v3/console/ext/timeline/undo'],
  ['a dry run', '* /dry-run'],
])('the check finds the response type of %s', (_, endpoint) => {
  expect(callTo(endpoint)).toBeDefined();
});

test('the check reports an endpoint that does not exist', () => {
  expect(check({ ...callTo('GET /v3/console/ext/leader'), endpoint: 'PUT /v3/console/ext/leader' }).mismatches).toHaveLength(1);
});

test.each<[string, Record<string, Schema>, string[]]>([
  ['accepts a matching field', { ended: { type: 'integer' }, unused: { type: 'string' } }, []],
  ['reports a missing field', { other: { type: 'integer' } }, ['data.ended is declared, but the server does not send it']],
  ['reports an incompatible type', { ended: { type: 'string' } }, ['data.ended is declared as number, but the server sends string']],
])('the check %s', (_, properties, want) => {
  const { response } = callTo('DELETE /v3/console/ext/sessions');
  expect(compare(response!, [{ type: 'object', properties }]).mismatches).toEqual(want);
});
