import { signal } from '@preact/signals'
import type { components, paths } from './schema'
import { inlineJson, isObject, parseJson, type Json } from './json'

export type QueryStatus = components['schemas']['QueryStatus']
export type QueryProgress = components['schemas']['QueryProgress']
export type PlanNode = components['schemas']['PlanNode']
export type Topic = Answer<Operation<'/broker/topics/{topic}', 'get'>>
export type ListedGroup = Answer<Operation<'/broker/topics/{topic}/groups', 'get'>>['groups'][number]
export type BrowsedRecord = Answer<Operation<'/broker/topics/{topic}/records', 'get'>>['records'][number]

type Stale = components['schemas']['Stale']
type Method = 'get' | 'post' | 'put' | 'delete'
type Operation<P extends keyof paths, M extends Method> = NonNullable<paths[P][M]>
type Answer<O> = O extends { responses: { 200: { content: infer C } } }
  ? C extends { 'application/json': infer T }
    ? T
    : C extends { 'application/vnd.schemaregistry.v1+json': infer T }
      ? T
      : string
  : never
type Members<O, K extends 'path' | 'query'> = O extends { parameters: { [key in K]?: infer T } } ? NonNullable<T> : never
type Options<O> = {
  path?: Members<O, 'path'>
  query?: Members<O, 'query'>
  /** Text is sent as it is, anything else as JSON. */
  body?: string | Json
  signal?: AbortSignal
}

/** What the server did not do, in its words. */
export class Refusal extends Error {
  constructor(
    readonly status: number,
    readonly code: string,
    message: string,
    readonly detail: { [member: string]: Json },
  ) {
    super(message)
  }
}

const readTimeoutMs = 30_000
const tokenKey = 'leat-token'
export const token = signal(sessionStorage.getItem(tokenKey) ?? localStorage.getItem(tokenKey) ?? '')

/** Keeps the token for this tab or, if the reader wants it, for all tabs of the browser. An empty one is forgotten. */
export function keepToken(text: string, everywhere = false): void {
  token.value = text
  for (const storage of [sessionStorage, localStorage]) storage.removeItem(tokenKey)
  if (text !== '') (everywhere ? localStorage : sessionStorage).setItem(tokenKey, text)
}

/** Set once a call was refused for want of a valid token. */
export const locked = signal(false)
/** When the node began to be out of reach; 0 while it answers. */
export const lostSince = signal(0)
/** Set while the node answers from an outdated replica. `path` is that of the last call that said so. */
export const outage = signal<(Stale & { path: string }) | undefined>(undefined)

function noteOutage(response: Response): void {
  const header = response.headers.get('Leat-Stale')
  const stale = header === null ? undefined : (JSON.parse(header) as Stale)
  const path = new URL(response.url).pathname
  if (stale && ['cut_off', 'catching_up', 'disk_hangs', 'no_leader'].includes(stale.reason)) outage.value = { ...stale, path }
  else if (response.ok && outage.value?.path === path) outage.value = undefined
}

export function address(path: string, values: Record<string, unknown> = {}, query: Record<string, unknown> = {}): string {
  const filled = path.replace(/\{(\w+)\}/g, (_whole, name: string) => encodeURIComponent(String(values[name])))
  const search = new URLSearchParams()
  for (const [name, value] of Object.entries(query)) {
    for (const each of Array.isArray(value) ? value : [value]) if (each !== undefined && each !== '') search.append(name, String(each))
  }
  return filled.slice(1) + (search.size > 0 ? `?${search.toString()}` : '')
}

/** Calls the API: call('get', '/queries/{query}', { path: { query: 'delays' } }). */
export async function call<M extends Method, P extends keyof paths>(method: M, path: P, options: Options<Operation<P, M>> = {}): Promise<Answer<Operation<P, M>>> {
  // Browsers resolve these segments, also if they are encoded: to delete the group ".." would delete its topic.
  const dots = Object.values(options.path ?? {}).find((name) => name === '.' || name === '..')
  if (dots !== undefined) throw new Error(`A browser cannot send the name "${dots}". Use curl with --path-as-is.`)
  const target = address(path, options.path as Record<string, unknown>, options.query as Record<string, unknown>)
  // Reads are short. Without a limit, a node that hangs would leave the page as it is, without a word.
  const signal = AbortSignal.any([...(options.signal ? [options.signal] : []), ...(method === 'get' ? [AbortSignal.timeout(readTimeoutMs)] : [])])
  return (await readAnswer(await send(method, target, options.body, signal), signal)) as Answer<Operation<P, M>>
}

/** Reads a whole response. It throws a Refusal if the status is that of an error. */
export async function readAnswer(response: Response, signal: AbortSignal): Promise<Json> {
  const text = await response.text().catch((error: unknown) => lost(error, signal))
  const answer = response.headers.get('Content-Type')?.includes('json') ? parseJson(text) : text
  if (!response.ok) throw refusal(response.status, answer)
  return answer
}

/** The node did not answer, or the reader went to another page. */
function lost(error: unknown, signal?: AbortSignal): never {
  if (signal?.aborted && (signal.reason as Error).name !== 'TimeoutError') throw error
  if (lostSince.value === 0) lostSince.value = Date.now()
  throw new Refusal(0, 'unreachable', 'The node does not answer.', {})
}

/** Whether the same call may succeed later, without a change by the reader. */
export const isPassing = (error: unknown): boolean => error instanceof Refusal && (error.status === 0 || error.status === 503)

export async function send(method: Method, target: string, body?: string | Blob | Json, signal?: AbortSignal, accept = 'application/json'): Promise<Response> {
  const headers: Record<string, string> = { Accept: accept }
  if (method !== 'get') headers['Leat-Forward'] = '1' // a page may not follow a redirect to another node
  if (token.value !== '') headers['Authorization'] = `Bearer ${token.value}`
  const init: RequestInit = { method: method.toUpperCase(), headers, cache: 'no-store' }
  if (body !== undefined) init.body = typeof body === 'string' || body instanceof Blob ? body : inlineJson(body)
  if (signal) init.signal = signal
  const response = await fetch(new URL(target, document.baseURI), init).catch((error: unknown) => lost(error, signal))
  lostSince.value = 0
  noteOutage(response)
  if (response.status === 401) locked.value = true
  return response
}

export function refusal(status: number, answer: Json): Refusal {
  const detail = isObject(answer) ? answer : {}
  const code = detail['error'] ?? detail['error_code'] ?? `http_${status}`
  const said = typeof answer === 'string' && answer !== '' && !answer.startsWith('<') // a proxy answers with a page
  const message = detail['message'] ?? (said ? answer : `The node answered ${status}.`)
  return new Refusal(status, String(code), String(message), detail)
}

/** The same call for a terminal. The token stays a variable. */
export function curl(method: Method, target: string, body?: string): string {
  const quote = (text: string) => `'${text.replaceAll("'", `'\\''`)}'`
  const words = ['curl', '-s']
  if (method !== 'get' && !(method === 'post' && body !== undefined)) words.push('-X', method.toUpperCase())
  if (token.value !== '') words.push('-H', '"Authorization: Bearer $TOKEN"')
  words.push(quote(new URL(target, document.baseURI).href))
  if (body !== undefined) words.push('--data-binary', quote(body))
  return words.join(' ')
}
