import { effect, signal } from '@preact/signals'
import { call, keepToken, locked, lostSince, Refusal, token } from './api/client'

export type Scope = 'admin' | 'produce' | 'consume' | 'kv' | 'query' | 'metrics'
type Grant = { scopes: string[]; prefix: string }

/** What the token may do; undefined before the node has said it. */
export const grants = signal<Grant[] | undefined>(undefined)
export const tokensRequired = signal(false)
export const loginError = signal('')
/** Why the node has not said it yet. */
export const unready = signal('')

/** Whether the token has a scope, for some names or for this one. */
export function may(scope: Scope, name?: string): boolean {
  return (grants.value ?? []).some((g) => g.scopes.includes(scope) && (name === undefined || name.startsWith(g.prefix)))
}

export async function signIn(secret: string, everywhere: boolean): Promise<void> {
  loginError.value = ''
  keepToken(secret, everywhere)
  await identify()
}

export function signOut(): void {
  keepToken('')
  grants.value = undefined
  locked.value = true
  loginError.value = ''
}

/** Asks the node what the token may do. */
export async function identify(): Promise<void> {
  try {
    const answer = await call('get', '/token')
    tokensRequired.value = answer.required
    grants.value = answer.grants
    locked.value = false
    unready.value = ''
  } catch (error) {
    if (!(error instanceof Refusal)) throw error
    if (error.status !== 401) {
      unready.value = error.message
      setTimeout(() => void identify(), 2000)
      return
    }
    if (token.value !== '') loginError.value = 'The node does not know this token.'
    keepToken('')
  }
}

// A token that is taken back while the page is open leads to the form.
effect(() => {
  if (locked.value) grants.value = undefined
})

// A node that has been restarted may have other tokens and scopes.
let wasLost = false
effect(() => {
  if (lostSince.value === 0 && wasLost) setTimeout(() => void identify())
  wasLost = lostSince.value > 0
})
