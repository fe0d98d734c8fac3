// What browsers can load too: nothing here imports from Node.js. Not public API.
export { jsonShapeFault } from './collections/json-shape.js';
export { forEachOf } from './tasks/each.js';
export { bytesText, durationText } from './text/units.js';
