import type { LiteralJson } from '@daybook/proto';
import { canonicalJson } from '../schema-json.ts';
import type { AvroField, AvroType } from './definition.ts';

/**
 * A text that equivalent definitions share. Documentation, aliases, member order and the spelling of names and
 * primitives do not count. Unlike in Avro's Parsing Canonical Form, defaults and properties such as `logicalType` do.
 */
export function canonicalForm(root: AvroType): string {
  const defined = new Set<AvroType>();
  const ofField = ({ name, type, members }: AvroField): LiteralJson =>
    significant(members)
      .set('name', name)
      .set('type', ofType(type))
      .set('order', String(members.get('order') ?? 'ascending').toLowerCase());
  const ofType = (type: AvroType): LiteralJson => {
    if (type.kind === 'union') return type.branches.map(ofType);
    if ('name' in type && defined.has(type)) return type.name;
    defined.add(type);
    const form = significant(type.members).set('type', type.kind);
    if ('name' in type) form.set('name', type.name);
    if ('element' in type) form.set(type.kind === 'array' ? 'items' : 'values', ofType(type.element));
    if (type.kind === 'record') form.set('fields', type.fields.map(ofField));
    return form;
  };
  return canonicalJson(ofType(root));
}

function significant(members: ReadonlyMap<string, LiteralJson>): Map<string, LiteralJson> {
  return new Map([...members].filter(([key]) => !['doc', 'aliases', 'name', 'namespace'].includes(key)));
}
