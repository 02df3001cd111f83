import type { Member } from './grammar'

export type Call = [name: string, args: string, about: string]
export type Calls = { functions: Call[]; aggregates: Call[]; steps: Member[]; sql: Call[] }

/** The functions and steps that the node knows. A newer node has more of them in a file of the same name. */
export const loadCalls = (): Promise<Calls> =>
  fetch(new URL('console/functions.json', document.baseURI), { cache: 'no-cache' })
    .then((file) => file.json() as Promise<Calls>)
    .catch(() => ({ functions: [], aggregates: [], steps: [], sql: [] }))
