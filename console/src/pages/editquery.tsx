import type { ComponentType } from 'preact'
import { call, type QueryStatus } from '../api/client'
import { useLive } from '../live'
import { isView } from '../sql/definition'
import { Later } from '../ui/later'
import { Problem } from '../ui/parts'

type OfSpec = { name?: string }
type OfView = { query: QueryStatus }
const specEditor = (): Promise<ComponentType<OfSpec>> => import('./edit').then((module) => module.Edit)
const viewEditor = (): Promise<ComponentType<OfView>> => import('./editview').then((module) => module.EditView)

export function NewQuery() {
  return <Later<OfSpec> load={specEditor} props={{}} />
}

/** Opens a query in the editor of its language. */
export function EditQuery({ name }: { name: string }) {
  const { data: query, error } = useLive((signal) => call('get', '/queries/{query}', { path: { query: name }, signal }), name, 0)
  if (!query) {
    return (
      <div class="stack">
        <h1>Edit {name}</h1>
        {error === undefined ? <p class="empty">Loading…</p> : <Problem error={error} />}
      </div>
    )
  }
  return isView(query) ? <Later<OfView> load={viewEditor} props={{ query }} /> : <Later<OfSpec> load={specEditor} props={{ name }} />
}
