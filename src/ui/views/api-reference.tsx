/** The HTTP API as a reference, rendered from the replica's own OpenAPI document. */
import '../styles/api-reference.css';
import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { Icon } from '../components/icon.js';
import { Card, Empty, Loading, PageHeader } from '../components/parts.js';
import { request, toProblem, Problem } from '../shell/http.js';
import type { ViewProps } from '../shell/app.js';

interface Schema {
  readonly type?: string | readonly string[];
  readonly description?: string;
  readonly enum?: readonly unknown[];
  readonly const?: unknown;
  readonly items?: Schema;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly allOf?: readonly { readonly anyOf?: readonly Schema[] }[];
}

type Content = Readonly<Record<string, { readonly schema?: Schema; readonly 'x-item-schema'?: Schema }>>;

interface Operation {
  readonly summary?: string;
  readonly description?: string;
  readonly tags?: readonly string[];
  readonly parameters?: readonly {
    readonly name: string;
    readonly in: string;
    readonly required?: boolean;
    readonly description?: string;
    readonly schema?: Schema;
  }[];
  readonly requestBody?: { readonly required?: boolean; readonly content: Content };
  readonly responses?: Readonly<Record<string, { readonly description?: string; readonly content?: Content }>>;
}

interface OpenApi {
  readonly info: { readonly version: string };
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
}

interface Route extends Operation {
  readonly method: string;
  readonly path: string;
  readonly isPerKeyspace: boolean;
}

interface FieldRow {
  readonly name: string;
  readonly type: string;
  readonly isRequired: boolean;
  readonly description: string;
}

const SECTIONS: Readonly<Record<string, string>> = {
  kv: 'Keys and values',
  causal: 'The causal API',
  admin: 'Administration',
  health: 'Health',
};
const KEYSPACE_PREFIX = '/keyspaces/{keyspace}';

/** Lists the routes, without their twins below a keyspace or with a final slash. */
function routesOf({ paths }: OpenApi): readonly Route[] {
  return Object.entries(paths).flatMap(([path, operations]) =>
    Object.entries(operations).flatMap(([method, operation]) => {
      const twin = path.replace(KEYSPACE_PREFIX, '').replace(/\/$/, '');
      if (twin !== path && paths[twin]?.[method]?.summary === operation.summary) return [];
      const isPerKeyspace = paths[KEYSPACE_PREFIX + path]?.[method] !== undefined;
      return { ...operation, method: method.toUpperCase(), path, isPerKeyspace };
    }),
  );
}

export function ApiReference(_props: ViewProps): JSX.Element {
  const [loaded, setLoaded] = useState<OpenApi | Problem | null>(null);
  const [filter, setFilter] = useState('');
  const load = (): void => {
    request<OpenApi>('GET', 'openapi.json').then(setLoaded, (error: unknown) => setLoaded(toProblem(error)));
  };
  useEffect(load, []);
  if (loaded === null) return <Loading label="Loading the API reference" isPage />;
  if (loaded instanceof Problem) {
    return (
      <Empty icon="alert" title="The API reference cannot be loaded" isPage>
        <p>{loaded.message}</p>
        <button class="button" onClick={load}>
          Try again
        </button>
      </Empty>
    );
  }
  const words = filter.toLowerCase().split(/\s+/);
  const routes = routesOf(loaded).filter(({ method, path, summary }) =>
    words.every((word) => `${method} ${path} ${summary}`.toLowerCase().includes(word)),
  );
  const tags = new Set([...Object.keys(SECTIONS), ...routes.map((route) => route.tags?.[0] ?? '')]);
  return (
    <>
      <PageHeader title="HTTP API" subtitle={`Kvorum ${loaded.info.version}. Every replica serves these routes.`}>
        <label class="search">
          <Icon name="search" />
          <input
            type="search"
            aria-label="Filter routes"
            placeholder="Filter routes"
            value={filter}
            onInput={({ currentTarget }) => setFilter(currentTarget.value)}
          />
        </label>
        <a class="button" href="openapi.json" download>
          <Icon name="download" /> OpenAPI
        </a>
      </PageHeader>
      {routes.length === 0 && <Empty icon="search" title="No route matches the filter" />}
      {[...tags].map((tag) => {
        const own = routes.filter((route) => (route.tags?.[0] ?? '') === tag);
        return (
          own.length > 0 && (
            <Card key={tag} title={SECTIONS[tag] ?? tag} isFlush>
              {own.map((route) => (
                <RouteEntry key={`${route.method} ${route.path}`} route={route} />
              ))}
            </Card>
          )
        );
      })}
    </>
  );
}

function RouteEntry({ route }: { readonly route: Route }): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  return (
    <details class="route" onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
      <summary>
        <span class={`method ${route.method.toLowerCase()}`}>{route.method}</span> <code>{route.path}</code>{' '}
        <span class="muted">{route.summary}</span>
        <Icon name="right" />
      </summary>
      {isOpen && <RouteDetails route={route} />}
    </details>
  );
}

function RouteDetails({ route }: { readonly route: Route }): JSX.Element {
  const { description, isPerKeyspace, parameters = [], path, requestBody, responses = {} } = route;
  const parameterRows = parameters.map(({ name, required = false, schema = {}, ...parameter }) => ({
    name,
    type: `${typeOf(schema)}, in ${parameter.in}`,
    isRequired: required,
    description: parameter.description ?? schema.description ?? '',
  }));
  const success = Object.entries(responses).find(([status]) => status.startsWith('2'))?.[1];
  return (
    <div class="route-details">
      {description !== undefined && <p>{description}</p>}
      {isPerKeyspace && (
        <p class="muted">
          For a keyspace other than the default one: <code>{KEYSPACE_PREFIX + path}</code>
        </p>
      )}
      <pre>{exampleOf(route)}</pre>
      <Fields title="Parameters" rows={parameterRows.toSorted((one, other) => +other.isRequired - +one.isRequired)} />
      <Fields title="Request body" rows={rowsOf(schemaOf(requestBody?.content))} />
      <Fields
        title="Response body"
        rows={rowsOf(schemaOf(success?.content)).map((row) => ({ ...row, isRequired: false }))}
      />
      <Fields
        title="Statuses"
        rows={Object.entries(responses).map(([name, response]) => ({
          name,
          type: Object.keys(response.content ?? {})[0] ?? '',
          isRequired: false,
          description: response.description ?? '',
        }))}
      />
    </div>
  );
}

function Fields({ rows, title }: { readonly title: string; readonly rows: readonly FieldRow[] }): JSX.Element | null {
  if (rows.length === 0) return null;
  return (
    <div>
      <h3>{title}</h3>
      <dl class="route-fields">
        {rows.map(({ description, isRequired, name, type }) => (
          <div key={`${name} ${type}`}>
            <dt>
              <code>{name}</code> {isRequired && <span class="tag">required</span>}
            </dt>
            <dd class="muted">{type}</dd>
            <dd>{description}</dd>
          </div>
        ))}
      </dl>
    </div>
  );
}

function schemaOf(content: Content = {}): Schema {
  return content['application/json']?.schema ?? content['text/event-stream']?.['x-item-schema'] ?? {};
}

function typeOf({ const: constant, enum: values, items, type = 'any' }: Schema): string {
  if (constant !== undefined) return JSON.stringify(constant);
  if (values !== undefined) return values.join(' | ');
  return items === undefined ? [type].flat().join(' or ') : `list of ${typeOf(items)}`;
}

/** The required members of an object. Of a member and its `_base64` alternative, the first counts. */
function requiredOf({ allOf = [], required = [] }: Schema): readonly string[] {
  return [...required, ...allOf.flatMap(({ anyOf }) => anyOf?.[0]?.required ?? [])];
}

/** Flattens the members of an object schema to rows, with names such as `items[].key`. */
function rowsOf(schema: Schema, prefix = ''): FieldRow[] {
  return Object.entries(schema.properties ?? {}).flatMap(([name, member]) => [
    {
      name: prefix + name,
      type: typeOf(member),
      isRequired: requiredOf(schema).includes(name),
      description: member.description ?? '',
    },
    ...(member.items === undefined ? rowsOf(member, `${prefix}${name}.`) : rowsOf(member.items, `${prefix}${name}[].`)),
  ]);
}

/** A value with the required members of a schema, and placeholders in capitals. */
function sampleOf(schema: Schema, name: string): unknown {
  if (schema.items !== undefined) return [sampleOf(schema.items, name)];
  if (schema.properties !== undefined) {
    return Object.fromEntries(
      requiredOf(schema).map((member) => [member, sampleOf(schema.properties?.[member] ?? {}, member)]),
    );
  }
  return schema.enum?.[0] ?? (schema.type === 'integer' ? 1 : name.toUpperCase());
}

function exampleOf({ method, path, requestBody }: Route): string {
  const url = new URL(`.${path.replaceAll(/\{(\w+)\}/g, (_, name: string) => name.toUpperCase())}`, location.href);
  const command = `curl ${method === 'GET' ? '' : `-X ${method} `}'${url.href}'`;
  const schema = requestBody?.required === true ? requestBody.content['application/json']?.schema : undefined;
  if (schema === undefined) return command;
  return `${command} \\\n  -H 'Content-Type: application/json' -d '${JSON.stringify(sampleOf(schema, 'value'))}'`;
}
