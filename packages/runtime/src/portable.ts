// What browsers can load too: nothing here imports from Node.js. Not public API.
export { jsonShapeFault } from './collections/json-shape.ts';
export { forEachOf } from './tasks/each.ts';
export { bytesText, durationText } from './text/units.ts';
