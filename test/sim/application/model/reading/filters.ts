import type { Sent } from '../topics.ts';

type Fields = Pick<Sent, 'key' | 'properties'>;

/** Filters, with what the manual says that they select. */
const meanings: Record<string, (message: Fields) => boolean> = {
  "key = 'ann'": ({ key }) => key === 'ann',
  "key = 'o''neil'": ({ key }) => key === "o'neil",
  "key IN ('bob', 'cy')": ({ key }) => key === 'bob' || key === 'cy',
  "key != 'bob'": ({ key }) => key !== 'bob',
  "key STARTS WITH 'a'": ({ key }) => key?.startsWith('a') === true,
  "properties.color = 'red'": ({ properties }) => properties.color === 'red',
  "properties.color != 'red'": ({ properties }) => properties.color !== 'red',
  'NOT properties.color EXISTS': ({ properties }) => properties.color === undefined,
  "key = 'cy' OR properties.color = 'blue'": ({ key, properties }) => key === 'cy' || properties.color === 'blue',
  "properties.color IN ('red', 'green') AND NOT (key = 'ann' OR key = 'bob')": ({ key, properties }) =>
    (properties.color === 'red' || properties.color === 'green') && key !== 'ann' && key !== 'bob',
};

export const filters: readonly string[] = Object.keys(meanings);

/** Whether it requires an `=` or an `IN`. */
export function isIndexed(filter: string): boolean {
  return /^\S+ (=|IN) /.test(filter) && !filter.includes("' OR properties");
}

/** Whether the message has the value that the filter requires, although its other conditions exclude the message. */
export function hasRequiredValue(filter: string | undefined, { properties }: Fields): boolean {
  return filter?.startsWith("properties.color IN ('red', 'green') AND") === true && ['red', 'green'].includes(properties.color ?? '');
}

export function matches(filter: string | undefined, message: Fields): boolean {
  return filter === undefined || meanings[filter]?.(message) === true;
}
