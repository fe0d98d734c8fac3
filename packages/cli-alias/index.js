export * from '../cli/dist/index.js';
