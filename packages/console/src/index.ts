/** Where Vite puts the console's files, `index.html` among them. The bundle has its own copy, and scripts/bundle.mjs changes this path. */
export const consoleFolder: URL = new URL('../dist/site/', import.meta.url);
