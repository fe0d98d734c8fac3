// Reactive state, such as Vue's `ref()`, calls an object's methods on a proxy, which lacks the object's private fields.

/** Holds a function, because a proxy would wrap an object in another proxy. */
const target = Symbol();

type Method = (...given: unknown[]) => unknown;

/** The constructor of each class in {@link acceptProxies} calls this. */
export function markTarget(object: object): void {
  Object.defineProperty(object, target, { value: () => object, configurable: true });
}

/** Makes the class's own methods and getters run on the object behind a proxy. */
export function acceptProxies({ prototype }: { readonly prototype: object }): void {
  for (const name of Reflect.ownKeys(prototype)) {
    const member = Object.getOwnPropertyDescriptor(prototype, name) as PropertyDescriptor;
    const kind = member.get === undefined ? 'value' : 'get';
    const method: Method = member[kind];
    if (name === 'constructor') continue;
    member[kind] = function (this: { [target]?: () => object }, ...given: unknown[]): unknown {
      return method.apply(this[target]?.() ?? this, given);
    };
    Object.defineProperty(prototype, name, member);
  }
}
