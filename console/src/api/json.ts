/**
 * JSON whose numbers keep their digits. A double cannot hold every integer of 64 bits, nor
 * the second decimal of 1.10; such a number stays the text that was sent.
 */
export class Exact {
  constructor(readonly text: string) {}
  toString(): string {
    return this.text
  }
}

export type Json = null | boolean | number | string | Exact | Json[] | JsonObject
export type JsonObject = { [member: string]: Json }

type SourceContext = { source?: string }

export function parseJson(text: string): Json {
  const revive = (_name: string, value: unknown, context?: SourceContext): unknown =>
    typeof value === 'number' && context?.source !== undefined && String(value) !== context.source
      ? new Exact(context.source)
      : value
  return JSON.parse(text, revive) as Json
}

export function isObject(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Exact)
}

/** A member whose name comes from a user. Unlike row[name], it is undefined for a missing one that is called "constructor". */
export const memberOf = (row: JsonObject, name: string): Json | undefined => (Object.hasOwn(row, name) ? row[name] : undefined)

/** The value on one line, with a space after each comma and colon. */
export function inlineJson(value: Json): string {
  if (Array.isArray(value)) return `[${value.map(inlineJson).join(', ')}]`
  if (isObject(value)) {
    const members = Object.entries(value).map(([name, member]) => `${JSON.stringify(name)}: ${inlineJson(member)}`)
    return members.length === 0 ? '{}' : `{ ${members.join(', ')} }`
  }
  return value instanceof Exact ? value.text : JSON.stringify(value)
}

const lineWidth = 84

/** The value as people write it: one member a line, short objects and arrays on one line. */
export function prettyJson(value: Json, indent = ''): string {
  const flat = inlineJson(value)
  const nested = Array.isArray(value) || isObject(value)
  const list = Array.isArray(value) && value.some(isObject) // one element a line, however short
  if (!nested || (indent !== '' && !list && indent.length + flat.length <= lineWidth)) return flat
  const inner = indent + '  '
  const parts = Array.isArray(value)
    ? value.map((element) => prettyJson(element, inner))
    : Object.entries(value).map(([name, member]) => `${JSON.stringify(name)}: ${prettyJson(member, inner)}`)
  const [open, close] = Array.isArray(value) ? '[]' : '{}'
  return parts.length === 0 ? flat : `${open}\n${inner}${parts.join(`,\n${inner}`)}\n${indent}${close}`
}
