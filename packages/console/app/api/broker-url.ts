/** The path under which a reverse proxy serves the broker; empty without one. */
export const pathPrefix = location.pathname.replace(/\/+(console\/*)?(index\.html)?$/, '');

/** The absolute URL of one of the broker's paths. */
export function brokerUrl(path: string): string {
  return location.origin + pathPrefix + path;
}
