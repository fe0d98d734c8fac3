/** Like `{ ...first, ...second }`, for what every connection keeps. V8 gives each result of a spread a hidden class of its own, of up to 2 kB. */
export function merged<A extends object, B extends object>(first: A, second: B): Omit<A, keyof B> & B {
  const result = {};
  return Object.assign(result, first, second);
}
