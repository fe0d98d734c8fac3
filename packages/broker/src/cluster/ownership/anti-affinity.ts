import { chooseBroker } from './lookup.ts';

export interface Group {
  /** Its namespaces, sorted, each with the brokers that may serve it. */
  readonly members: ReadonlyMap<string, readonly string[]>;
  /** Brokers that fail together have one domain; one that is in none is a domain by itself. */
  domainOf(brokerId: string): string;
}

/**
 * Which brokers serve the namespaces of an anti-affinity group, so that as few as possible of them fail together: in turns each takes a failure domain that nobody has,
 * until all are taken. With more namespaces than domains, those share that can't but share. Everybody who sees the same brokers comes to the same answer.
 */
export function keepApart({ members, domainOf }: Group): ReadonlyMap<string, readonly string[]> {
  const usesCount = new Map<string, number>();
  const taken = new Map<string, Set<string>>([...members.keys()].map((name) => [name, new Set()]));
  for (let isOver = false; !isOver;) {
    isOver = true;
    for (const [name, own] of taken) {
      const domains = [...new Set((members.get(name) ?? []).map(domainOf))];
      const usesMin = own.size > 0 ? 0 : Math.min(...domains.map((domain) => usesCount.get(domain) ?? 0));
      const domain = chooseBroker(
        domains.filter((one) => (usesCount.get(one) ?? 0) === usesMin),
        name,
      );
      if (domain === undefined) continue;
      usesCount.set(domain, usesMin + 1);
      own.add(domain);
      isOver = false;
    }
  }
  return new Map(Array.from(members, ([name, brokerIds]) => [name, brokerIds.filter((id) => taken.get(name)?.has(domainOf(id)))]));
}
