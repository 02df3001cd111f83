import { computed, signal } from '@preact/signals'

/** Addresses are in the hash, so that none meets a path of the API. */
export type Route = { path: string[]; params: URLSearchParams }

const hash = signal(location.hash)
addEventListener('hashchange', () => {
  hash.value = location.hash
})

export const route = computed(() => parse(hash.value))

function parse(address: string): Route {
  const [path = '', search = ''] = address.replace(/^#/, '').split('?', 2)
  return { path: path.split('/').filter(Boolean).map(decode), params: new URLSearchParams(search) }
}

function decode(part: string): string {
  try {
    return decodeURIComponent(part)
  } catch {
    return part
  }
}

/** The address of a page: link(['queries', name], { show: 'late' }). */
export function link(path: string[], params: Record<string, string | undefined> = {}): string {
  const search = new URLSearchParams()
  for (const [name, value] of Object.entries(params)) if (value !== undefined && value !== '') search.set(name, value)
  const query = search.toString()
  return '#/' + path.map(encodeURIComponent).join('/') + (query === '' ? '' : '?' + query)
}

/** Returns the function that opens another page. It does nothing once the reader has left this one, as they may during a slow call. */
export function useGo(): (address: string) => void {
  const here = link(route.value.path)
  return (address) => {
    if (link(parse(location.hash).path) === here) location.hash = address
  }
}

/** A list's search text and page. They are in the address, so that the way back leads to the same rows. */
export function listParams(): { search: string; page: number; find: (text: string) => void; turn: (page: number) => void } {
  const { params } = route.value
  return {
    search: params.get('search') ?? '',
    page: Math.max(0, Number(params.get('page') ?? 1) - 1) || 0,
    find: (text) => setParams({ search: text, page: undefined }),
    turn: (page) => setParams({ page: page === 0 ? undefined : String(page + 1) }),
  }
}

/** Changes parameters of the present page without a new entry in the history. */
export function setParams(changes: Record<string, string | undefined>): void {
  const { path, params } = route.value
  const next: Record<string, string | undefined> = { ...Object.fromEntries(params), ...changes }
  history.replaceState(null, '', link(path, next))
  hash.value = location.hash
}
