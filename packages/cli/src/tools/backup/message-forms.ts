/* Reads the messages that kcat, `consume --json` and people write, by translating them to lines of an export. */
import { isUtf8 } from 'node:buffer';
import { decodeMessageLine, isObject, type Json, LineFault, type LineMessage, parseOffsetTime } from '@daybook/broker/internal';
import { type LiteralJson, NumberText, parseLiteralJson } from '@daybook/proto';

/** Reports a doubt about the current message. Only the first of each `kind` is shown. */
export type Note = (kind: string, text: string) => void;

export interface GivenMessage extends LineMessage {
  /** It was read from Daybook, so its values are as a producer sent them. */
  readonly isExported: boolean;
  /** The payload was given as text, and may stand for a binary value. */
  readonly isText: boolean;
  /** The Kafka topic. Its partitions say nothing about those of the target: Kafka hashes keys differently. */
  readonly kafkaTopic?: string | undefined;
}

type Line = Record<string, unknown>;

export function isFromKcat(json: Json): boolean {
  return 'payload' in json && ['offset', 'tstype', 'ts', 'headers'].some((name) => name in json);
}

export interface MessageSource {
  readonly json: Json;
  readonly text: string;
  /** The text is not UTF-8, and each of its characters stands for one byte. */
  readonly isRaw: boolean;
  readonly isInExport: boolean;
}

/** Changes `source.json`. Throws {@link LineFault}. */
export function readMessage(source: MessageSource, note: Note): GivenMessage {
  const { json } = source;
  const isKafka = isFromKcat(json);
  const isExported = source.isInExport || 'messageId' in json || (typeof json.id === 'string' && /^\d+:\d+/.test(json.id));
  let line = withTextValues(source);
  if (isKafka) line = fromKcat(line, source.isRaw, note);
  else if ('payload' in line) line = fromConsume(line);
  for (const name of timeFields) if (line[name] != null) line[name] = millisecondsOf(name, line[name], isExported, note);
  const kafkaTopic = isKafka ? String(json.topic ?? '') : undefined;
  const { partition, metadata, payload } = decodeMessageLine(line);
  return { partition, metadata, payload, isExported, isText: line.text != null, kafkaTopic };
}

/** Turns other JSON values into text where text is expected, with numbers spelled as in the file. */
function withTextValues({ json, text }: MessageSource): Line {
  const line: Line = json;
  let members: Map<string, LiteralJson> | undefined;
  const literal = (name: string): LiteralJson => {
    members ??= parseLiteralJson(text, Number.POSITIVE_INFINITY) as Map<string, LiteralJson>;
    return members.get(name) ?? null;
  };
  for (const name of ['text', 'payload', 'key', 'producer'])
    if (line[name] != null && typeof line[name] !== 'string') line[name] = jsonText(literal(name));
  for (const name of ['properties', 'headers'])
    if (typeof line[name] === 'object' && hasNumberOrFlag(line[name])) line[name] = withScalarsAsText(literal(name));
  if (isObject(line.properties) && Object.values(line.properties).includes(null))
    line.properties = Object.fromEntries(Object.entries(line.properties).filter(([, value]) => value !== null));
  return line;
}

function hasNumberOrFlag(json: unknown): boolean {
  return typeof json === 'object' ? Object.values(json ?? {}).some(hasNumberOrFlag) : typeof json !== 'string';
}

function jsonText(json: LiteralJson): string {
  if (json instanceof NumberText) return json.text;
  if (json instanceof Map) return `{${Array.from(json, ([name, value]) => `${JSON.stringify(name)}:${jsonText(value)}`)}}`;
  return Array.isArray(json) ? `[${json.map(jsonText)}]` : JSON.stringify(json);
}

function withScalarsAsText(json: LiteralJson): unknown {
  if (json instanceof Map) return Object.fromEntries(Array.from(json, ([name, value]) => [name, withScalarsAsText(value)]));
  if (Array.isArray(json)) return json.map(withScalarsAsText);
  return json === null || typeof json === 'string' ? json : jsonText(json);
}

/** Also reads `subscriptions peek --json`, and the messages of a REST request. */
function fromConsume({ messageId, redeliveryCount, topic, position, payload, payloadEncoding, ...line }: Line): Line {
  if (line.text != null || line.base64 != null) throw new LineFault('a message needs exactly one of "text", "base64" and "payload"');
  if (payloadEncoding != null && payloadEncoding !== 'base64') throw new LineFault('"payloadEncoding" must be "base64" or absent');
  if (payload === null) return { ...line, text: '', nullValue: true };
  return { ...line, [payloadEncoding == null ? 'text' : 'base64']: payload };
}

function fromKcat(given: Line, isRaw: boolean, note: Note): Line {
  const { offset, broker, tstype, ts, headers, key_schema_id, value_schema_id, key_error, payload_error, ...rest } = given;
  if ((payload_error ?? key_error) != null)
    throw new LineFault(`kcat could not decode this message: ${String(payload_error ?? key_error).slice(0, 200)}`);
  // Kafka's -1 and kcat's 0 mean that there is no timestamp.
  const time = ts == null || Number(ts) <= 0 ? undefined : millisecondsOf('ts', ts, false, note);
  const pairs = headers == null ? undefined : headerPairs(headers);
  const line = { publishTime: time, eventTime: tstype === 'create' ? time : undefined, properties: pairs, ...fromConsume(rest) };
  return isRaw ? withRawBytes(line, pairs, note) : line;
}

/** kcat writes a flat list of names and values, or an object of lists. Other tools write pairs. A null value becomes empty. */
function headerPairs(headers: unknown): string[][] {
  let pairs: unknown[][] | undefined;
  if (isObject(headers)) pairs = Object.entries(headers).flatMap(([name, values]) => [values].flat().map((value) => [name, value]));
  else if (Array.isArray(headers)) {
    const flat = headers.flatMap((item) => (isObject(item) ? [item.key ?? item.name, item.value ?? null] : item));
    pairs = flat.flatMap((name, index) => (index % 2 === 0 ? [[name, flat[index + 1]]] : []));
  }
  if (!pairs?.every(([name, value]) => typeof name === 'string' && (value === null || typeof value === 'string')))
    throw new LineFault('"headers" must be a list of names and values in turn, or an object');
  return pairs.map(([name, value]) => [name as string, (value as string | null) ?? '']);
}

/** kcat copies binary keys, headers and payloads into its strings unchanged. */
function withRawBytes({ text, key, ...line }: Line, pairs: string[][] | undefined, note: Note): Line {
  const bytesOf = (raw: unknown): Buffer => {
    if (/[\u0100-\uffff]/.test(String(raw))) throw new LineFault('it mixes Unicode escapes with bytes that are not UTF-8');
    return Buffer.from(String(raw), 'latin1');
  };
  const textOf = (raw: unknown, what: string): string => {
    const bytes = bytesOf(raw);
    if (!isUtf8(bytes)) note(what, `${what} is not UTF-8, and is stored in base64`);
    return bytes.toString(isUtf8(bytes) ? 'utf8' : 'base64');
  };
  const payload = bytesOf(text);
  if (!isUtf8(payload)) note('a payload', 'a payload is not UTF-8, and is stored byte for byte');
  return {
    ...line,
    ...(isUtf8(payload) ? { text: payload.toString() } : { base64: payload.toString('base64') }),
    ...(key != null && { key: textOf(key, 'a key'), keyIsBase64: !isUtf8(bytesOf(key)) || undefined }),
    properties: pairs?.map((pair) => pair.map((raw) => textOf(raw, 'a header'))),
  };
}

const timeFields = ['publishTime', 'eventTime', 'deliverAt'];
/** As milliseconds, these ranges would lie in 1970 or after the year 5000. */
const otherUnits = [
  { name: 'seconds', from: 1e9, to: 1e10, toMs: (time: number): number => Math.round(time * 1000) },
  { name: 'microseconds', from: 1e14, to: 1e17, toMs: (time: number): number => Math.floor(time / 1000) },
  { name: 'nanoseconds', from: 1e17, to: 1e20, toMs: (time: number): number => Math.floor(Math.round(time / 1000) / 1000) },
];

/** Returns any other value unchanged, for the line's decoder to refuse. */
function millisecondsOf(field: string, given: unknown, isExported: boolean, note: Note): unknown {
  if (typeof given === 'string' && !/^\d+(\.\d+)?$/.test(given)) return isoMilliseconds(given) ?? given;
  const time = typeof given === 'string' ? Number(given) : given;
  if (typeof time !== 'number' || (time >= 1e11 && time < 1e14) || (time <= 0 && field !== 'publishTime')) return time;
  const unit = isExported ? undefined : otherUnits.find(({ from, to }) => time >= from && time < to);
  const ms = unit?.toMs(time) ?? time;
  const unitName = unit?.name ?? 'milliseconds';
  note(`${field} ${unitName}`, `${field} ${time} is read as ${unitName}: ${new Date(ms).toJSON() ?? 'beyond the calendar'}`);
  return ms;
}

/** Also with a space for the `T`, and with the offset as `+0200` or `+02`. */
function isoMilliseconds(text: string): number | undefined {
  const [, date, time, hours, minutes = '00'] = /^([^T ]+)[T ]([\d:.]+) ?(?:Z|([+-]\d\d):?(\d\d)?)$/i.exec(text) ?? [];
  return date === undefined ? undefined : parseOffsetTime(`${date}T${time}${hours ?? '+00'}:${minutes}`);
}
