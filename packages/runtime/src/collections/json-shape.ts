export interface JsonShape {
  /** An upper bound: it counts the commas and opening brackets outside strings. */
  readonly valuesCount: number;
  readonly depth: number;
}

/** Measures a JSON text without building it, which takes a small fraction of the time and no memory. It does not validate. */
function jsonShapeOf(json: Uint8Array): JsonShape {
  let valuesCount = 0;
  let depth = 0;
  let depthMax = 0;
  let isInString = false;
  for (let i = 0; i < json.length; i++) {
    const byte = json[i];
    if (byte === 0x22) isInString = !isInString;
    else if (isInString) i += byte === 0x5c ? 1 : 0;
    else if (byte === 0x2c) valuesCount++;
    else if (byte === 0x5d || byte === 0x7d) depth--;
    else if (byte === 0x5b || byte === 0x7b) {
      valuesCount++;
      depthMax = Math.max(depthMax, ++depth);
    }
  }
  return { valuesCount, depth: depthMax };
}

/** Says which limit a JSON text exceeds, if any. */
export function jsonShapeFault(json: Uint8Array, limits: Partial<JsonShape>): string | undefined {
  const { valuesCount, depth } = jsonShapeOf(json);
  if (depth > (limits.depth ?? depth)) return `the JSON is nested more than ${limits.depth} deep`;
  return valuesCount > (limits.valuesCount ?? valuesCount) ? `the JSON has more than ${limits.valuesCount} values` : undefined;
}
