const whole = new Intl.NumberFormat('en')
const compact = new Intl.NumberFormat('en', { notation: 'compact', maximumFractionDigits: 1 })

export function count(n: number): string {
  return whole.format(n)
}

/** Up to six digits in full, then with a letter: 1.2M. */
export function short(n: number): string {
  return Math.abs(n) < 1e6 ? whole.format(n) : compact.format(n)
}

export function plural(n: number, one: string, many = one + 's'): string {
  return `${count(n)} ${n === 1 ? one : many}`
}

/** A message of the node as a sentence. A name at its beginning keeps its case, and a command at its end gets no full stop. */
export function sentence(text: string): string {
  const begun = /^[a-z]+[ ,:]/.test(text) ? text.charAt(0).toUpperCase() + text.slice(1) : text
  return /[.!?;]$|\brun: /.test(text) ? begun : `${begun}.`
}

export function bytes(n: number): string {
  const units = ['B', 'kB', 'MB', 'GB', 'TB']
  let unit = 0
  while (n >= 1000 && unit < units.length - 1) {
    n /= 1000
    unit++
  }
  return `${unit === 0 || n >= 100 ? Math.round(n) : n.toFixed(1)} ${units[unit]}`
}

export function rate(perSecond: number): string {
  if (perSecond === 0) return '0/s'
  return perSecond < 10 ? `${perSecond.toFixed(1)}/s` : `${short(Math.round(perSecond))}/s`
}

export function percent(share: number): string {
  return `${share >= 0.0995 || share < 0.0005 ? Math.round(100 * share) : (100 * share).toFixed(1)} %`
}

export function duration(ms: number): string {
  const parts: [number, string][] = [
    [86_400_000, 'd'],
    [3_600_000, 'h'],
    [60_000, 'min'],
    [1000, 's'],
  ]
  const at = parts.findIndex(([size]) => ms >= size)
  if (at < 0) return `${Math.round(ms)} ms`
  const [size, unit] = parts[at]!
  const next = parts[at + 1]
  const rest = next ? Math.floor((ms % size) / next[0]) : 0
  return `${Math.floor(ms / size)} ${unit}${rest > 0 && next && ms < size * 10 ? ` ${rest} ${next[1]}` : ''}`
}

const pad = (n: number, width = 2): string => String(n).padStart(width, '0')

/** A time in the reader's zone: 2013-04-25 00:51, with seconds where they are not zero. */
export function localTime(ms: number): string {
  const d = new Date(ms)
  if (Number.isNaN(d.getTime())) return String(ms)
  const day = `${d.getFullYear()}-${pad(d.getMonth() + 1)}-${pad(d.getDate())}`
  const seconds = d.getSeconds() || d.getMilliseconds() ? `:${pad(d.getSeconds())}` : ''
  return `${day} ${pad(d.getHours())}:${pad(d.getMinutes())}${seconds}`
}

/** Like localTime, with the milliseconds if the time has any. */
export function exactTime(ms: number): string {
  const rest = new Date(ms).getMilliseconds()
  return rest > 0 ? `${localTime(ms)}.${pad(rest, 3)}` : localTime(ms)
}

/** Whether a value is a timestamp as the node writes it, with six digits after the seconds. */
export const isTimestamp = (value: unknown): value is string => typeof value === 'string' && /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z?$/.test(value)

/** The times in a text without the zeros at their end: 2024-01-01T10:00:00.000000Z becomes 2024-01-01 10:00Z. */
export const shortTimes = (text: string): string =>
  text
    .replace(/(?<=\d)T(?=\d)/g, ' ')
    .replace(/(\d\d:\d\d)(:\d\d(?:\.\d+)?)/g, (_time, minute: string, seconds: string) => minute + seconds.replace(/\.0+$|(?<=\.\d*)0+$/, '').replace(/^:00$/, ''))

export function utcTime(ms: number): string {
  const d = new Date(ms)
  return Number.isNaN(d.getTime()) ? String(ms) : shortTimes(d.toISOString()).replace('Z', ' UTC')
}

const figures = new Intl.NumberFormat('en', { maximumSignificantDigits: 5 })

/** A number that the console has computed, such as a label of an axis: as many digits as people compare. */
export function figure(n: number): string {
  return Number.isInteger(n) ? short(n) : Math.abs(n) >= 1e6 ? compact.format(n) : figures.format(n)
}

export const capital = (words: string): string => words.charAt(0).toUpperCase() + words.slice(1)
