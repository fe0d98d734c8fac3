import { readFileSync } from 'node:fs';
import { policyTable } from '@daybook/broker/policies';
import { type DescribedRoute, describedRoutes, ignoredParameters } from '@daybook/broker/testing';
import t from 'tap';

interface PulsarRoute {
  readonly method: string;
  readonly path: string;
  readonly parameters: readonly string[];
}

const pulsarRoutes: PulsarRoute[] = readFileSync(new URL('./fixtures/routes.txt', import.meta.url), 'utf8')
  .split('\n')
  .filter((line) => /^[A-Z]/.test(line))
  .map((line) => {
    const [method = '', path = '', ...parameters] = line.split(' ');
    return { method, path: path.replace('/non-persistent/', '/persistent/'), parameters };
  });
const ownRoutes = describedRoutes();
const isVariable = (part: string): boolean => part.startsWith('{');

/** The route that the server chooses: the one with the most fixed segments from the left. */
function ownRouteFor({ method, path }: PulsarRoute): DescribedRoute | undefined {
  const parts = path.split('/');
  const level = parts[3] === 'namespaces' ? 'namespace' : 'topic';
  const isPolicy = (part: string): boolean =>
    ['{bundle}', 'removeOffloadPolicies'].includes(part) || policyTable.some((policy) => policy[level] === part);
  const fits = (own: string, index: number): boolean => {
    const part = parts[index] ?? '';
    return own === '{policy}' ? isPolicy(part) : isVariable(own) ? isVariable(part) || own === '{domain}' : own === part;
  };
  const order = (route: DescribedRoute): string => Array.from(route.path.split('/'), (part) => Number(isVariable(part))).join('');
  const found = ownRoutes.filter((own) => own.method === method && own.path.split('/').length === parts.length && own.path.split('/').every(fits));
  return found.sort((a, b) => (order(a) < order(b) ? -1 : 1))[0];
}

function ignores({ names, paths }: (typeof ignoredParameters)[number], name: string, { method, path }: PulsarRoute): boolean {
  const matches = (where: string): boolean => {
    const [segment, wanted = method] = where.split(' ').reverse();
    return wanted === method && `${path}/`.includes(`${segment}/`);
  };
  return names.includes(name) && (paths?.some(matches) ?? true);
}

t.test('every route of Pulsar is served', async (t) => {
  t.strictSame(
    pulsarRoutes.filter((route) => ownRouteFor(route) === undefined).map(({ method, path }) => `${method} ${path}`),
    [],
  );
});

t.test('every query parameter of Pulsar is declared by its route, or ignored with a reason', async (t) => {
  const unhandled = pulsarRoutes.flatMap((route) => {
    const own = ownRouteFor(route);
    const declared = Object.keys(own?.schema.querystring?.properties ?? {});
    const isHandled = (name: string): boolean => declared.includes(name) || ignoredParameters.some((one) => ignores(one, name, route));
    return own === undefined ? [] : route.parameters.filter((name) => !isHandled(name)).map((name) => `${route.method} ${route.path}?${name}`);
  });
  t.strictSame(unhandled, []);
});

t.test('every ignored parameter is one that Pulsar has', async (t) => {
  const isUsed = (one: (typeof ignoredParameters)[number], name: string): boolean =>
    pulsarRoutes.some((route) => route.parameters.includes(name) && ignores(one, name, route));
  t.strictSame(
    ignoredParameters.flatMap((one) => one.names.filter((name) => !isUsed(one, name))),
    [],
  );
});
