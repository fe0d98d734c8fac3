export * from '../cli/dist/reference.js';
