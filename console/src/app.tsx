import type { ComponentType } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import { locked, lostSince, outage } from './api/client'
import { Calls } from './pages/calls'
import { Cluster } from './pages/cluster'
import { EditQuery, NewQuery } from './pages/editquery'
import { Flow } from './pages/flow'
import { Groups } from './pages/groups'
import { Keys } from './pages/keys'
import { Login } from './pages/login'
import { AddTables, NewSource } from './pages/newsource'
import { Queries } from './pages/queries'
import { Query } from './pages/query'
import { Schemas } from './pages/schemas'
import { Source } from './pages/source'
import { Sources } from './pages/sources'
import { Topic } from './pages/topic'
import { Topics } from './pages/topics'
import { link, route } from './route'
import { grants, identify, may, signOut, tokensRequired, unready, type Scope } from './session'
import { sourceScopes } from './sources'
import { Later } from './ui/later'
import { Dialogs, Toast } from './ui/parts'

/** A token needs one of the scopes. */
type Section = { path: string; title: string; scopes: Scope[] }
const sections: Section[] = [
  { path: 'queries', title: 'Queries', scopes: ['query'] },
  { path: 'sql', title: 'SQL', scopes: ['query'] },
  { path: 'topics', title: 'Topics', scopes: ['consume', 'produce'] },
  { path: 'sources', title: 'Sources', scopes: sourceScopes },
  { path: 'groups', title: 'Groups', scopes: ['consume'] },
  { path: 'schemas', title: 'Schemas', scopes: ['consume', 'produce', 'query'] },
  { path: 'keys', title: 'Keys', scopes: ['kv'] },
  { path: 'cluster', title: 'Cluster', scopes: ['admin'] },
]

export function App() {
  useEffect(() => void identify(), [])
  if (locked.value) return <Login />
  if (!grants.value) return lostSince.value > 0 ? <Lost /> : unready.value !== '' ? <p class="empty">{unready.value}</p> : null
  return (
    <>
      <a class="hidden skip" href="#main" onClick={(event) => (event.preventDefault(), document.getElementById('main')?.focus())}>
        Skip to the page
      </a>
      <Top />
      <Lost />
      <Outage />
      <Page />
      <Toast />
      <Dialogs />
    </>
  )
}

function Lost() {
  return lostSince.value > 0 ? (
    <p class="offline" role="alert">
      The node has not answered since {new Date(lostSince.value).toLocaleTimeString('en-GB')}. This page continues when it does.
    </p>
  ) : null
}

function Outage() {
  const stale = outage.value
  return stale && lostSince.value === 0 ? (
    <p class="offline" role="alert">
      This page may lack changes since {new Date(stale.as_of_ms).toLocaleTimeString('en-GB')}: {stale.message}.
    </p>
  ) : null
}

function Top() {
  const here = route.value.path[0]
  return (
    <header class="top">
      <a class="brand" href="#/">
        <svg width="20" height="20" viewBox="0 0 16 16" aria-hidden="true">
          <path d="M1 5c3 0 4 3 7 3s4-3 7-3M1 10c3 0 4 3 7 3s4-3 7-3" fill="none" stroke="currentColor" stroke-width="2" stroke-linecap="round" />
        </svg>
        Leat
      </a>
      <nav aria-label="Pages">
        <a href="#/" aria-current={here === undefined ? 'page' : undefined}>
          Flow
        </a>
        {sections
          .filter((section) => section.scopes.some((scope) => may(scope)))
          .map(({ path, title }) => (
            <a key={path} href={link([path])} aria-current={here === path ? 'page' : undefined}>
              {title}
            </a>
          ))}
      </nav>
      <div class="end">
        <span class="zone quiet small" title="Times are in this zone. Point at one to see it in UTC.">
          {Intl.DateTimeFormat().resolvedOptions().timeZone}
        </span>
        <a class="small" href={link(['api'])} aria-current={here === 'api' ? 'page' : undefined}>
          API
        </a>
        {tokensRequired.value && (
          <button type="button" class="plain" onClick={signOut}>
            Sign out
          </button>
        )}
      </div>
    </header>
  )
}

/** The page of the address. The focus goes to it, so that a screen reader begins there. */
function Page() {
  const { path } = route.value
  const main = useRef<HTMLElement>(null)
  const place = path.join('/')
  useEffect(() => {
    document.title = path.length === 0 ? 'Leat' : `${path.join(' / ')} · Leat`
    outage.value = undefined
    scrollTo(0, 0)
    main.current?.focus({ preventScroll: true })
  }, [place])
  useEffect(() => {
    const search = (event: KeyboardEvent) => {
      const typing = event.target instanceof HTMLElement && event.target.closest('input, textarea, select, [contenteditable], .editor')
      const field = document.querySelector<HTMLInputElement>('[data-search]')
      if (event.key !== '/' || event.ctrlKey || event.metaKey || typing || !field) return
      event.preventDefault()
      field.focus()
    }
    addEventListener('keydown', search)
    return () => removeEventListener('keydown', search)
  }, [])
  return (
    <main id="main" tabIndex={-1} ref={main}>
      <Content path={path} />
    </main>
  )
}

function Content({ path: [section, name, part] }: { path: string[] }) {
  switch (section) {
    case undefined:
      return <Flow />
    case 'new':
      if (name === 'source') return <NewSource />
      return <NewQuery />
    case 'queries':
      if (name === undefined) return <Queries />
      if (part === 'edit') return <EditQuery key={name} name={name} />
      return <Query key={name} name={name} />
    case 'sql':
      return <Later key="sql" load={sql} props={{}} />
    case 'topics':
      return name === undefined ? <Topics /> : <Topic key={name} name={name} />
    case 'sources':
      if (name === undefined) return <Sources />
      return part === 'add' ? <AddTables key={name} name={name} /> : <Source key={name} name={name} />
    case 'groups':
      return <Groups />
    case 'schemas':
      return <Schemas {...(name === undefined ? {} : { subject: name })} />
    case 'keys':
      return <Keys {...(name === undefined ? {} : { namespace: name })} />
    case 'cluster':
      return <Cluster />
    case 'api':
      return <Calls />
  }
  return <h1>There is no such page</h1>
}

const sql = (): Promise<ComponentType> => import('./pages/sql').then((module) => module.Sql)
