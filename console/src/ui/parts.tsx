import { signal } from '@preact/signals'
import type { ComponentChildren } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import { Refusal } from '../api/client'
import { exactTime, localTime, sentence, shortTimes, utcTime } from './format'

/** A time in the reader's zone; the tooltip has it in UTC and, with `raw`, the number. */
export function Time({ ms, raw }: { ms: number; raw?: boolean }) {
  return (
    <time dateTime={isoOf(ms)} title={raw ? `${utcTime(ms)}: ${ms}` : utcTime(ms)} class="nowrap">
      {raw ? shortTimes(exactTime(ms)) : localTime(ms)}
    </time>
  )
}

function isoOf(ms: number): string | undefined {
  const date = new Date(ms)
  return Number.isNaN(date.getTime()) ? undefined : date.toISOString()
}

const shapes: Record<string, string> = {
  running: 'M2 6a4 4 0 1 0 8 0a4 4 0 1 0 -8 0z',
  waiting: 'M6 1.5L11 10.5H1z',
  failing: 'M6 1.5L11 10.5H1z',
  failed: 'M2 2h8v8h-8z',
  paused: 'M2.5 2h2.5v8h-2.5zM7 2h2.5v8h-2.5z',
  completed: 'M1.5 6.5l1.4-1.4l2 2l4.2-4.6l1.4 1.3l-5.5 6.1z',
}

/** A state as shape and word, so that colour is never needed. */
export function State({ state, word = state, iconOnly }: { state: string; word?: string; iconOnly?: boolean }) {
  return (
    <span class={`state ${state}`}>
      <svg width="12" height="12" viewBox="0 0 12 12" aria-hidden="true">
        <path d={shapes[state] ?? shapes['running']} fill="currentColor" />
      </svg>
      <span class={iconOnly ? 'hidden' : ''}>{word}</span>
    </span>
  )
}

const longName = 20
const keptEnd = 9

/** A name that loses its middle where it is too long: those of one team differ at their end. */
export function Name({ text }: { text: string }) {
  if (text.length <= longName) return <span>{text}</span>
  return (
    <span class="cut" title={text}>
      <span class="hidden">{text}</span>
      <span aria-hidden="true">{text.slice(0, -keptEnd)}</span>
      <span aria-hidden="true">{text.slice(-keptEnd)}</span>
    </span>
  )
}

export function Panel(props: { title: ComponentChildren; end?: ComponentChildren; aside?: ComponentChildren; children: ComponentChildren }) {
  return (
    <section class="panel">
      <header>
        <h2>{props.title}</h2>
        {props.aside !== undefined && <span class="quiet small">{props.aside}</span>}
        {props.end !== undefined && <span class="end">{props.end}</span>}
      </header>
      {props.children}
    </section>
  )
}

/** A handler for `onSubmit` that calls `action` instead of letting the browser load a page. */
export const submits = (action: () => unknown) => (event: Event) => {
  event.preventDefault()
  action()
}

/** The server's own words about what it refused. */
export function Problem({ error }: { error: unknown }) {
  const text = error instanceof Error ? error.message : String(error)
  const code = error instanceof Refusal ? error.code : undefined
  return (
    <p class="note red" role="alert">
      {text} {code !== undefined && <span class="small mono">({code})</span>}
    </p>
  )
}

const toast = signal<{ text: string; kind?: 'failed' | 'warned' }>({ text: '' })
let toastTimer = 0

/** A short message at the foot of the page. */
export function tell(text: string): void {
  toast.value = { text }
  clearTimeout(toastTimer)
  toastTimer = window.setTimeout(close, 4000)
}

/** Why something was not done. It stays until it is read. */
export function tellFailure(error: unknown): void {
  clearTimeout(toastTimer)
  toast.value = { text: error instanceof Error ? error.message : String(error), kind: 'failed' }
}

/** What is doubtful about something that was done. It stays until it is read. */
export function tellWarning(text: string): void {
  clearTimeout(toastTimer)
  toast.value = { text, kind: 'warned' }
}

/** Says what has been done, with the warnings of the node. */
export function tellOutcome(done: string, warnings: string[] = []): void {
  if (warnings.length === 0) tell(done)
  else tellWarning([`${done}.`, ...warnings.map(sentence)].join('\n'))
}

/** Runs an action, says how it went, and then calls `after`. */
export async function attempt(action: () => Promise<unknown>, done: string, after: () => void): Promise<void> {
  try {
    await action()
    tell(done)
  } catch (error) {
    tellFailure(error)
  }
  after()
}

const close = () => (toast.value = { text: '' })

export function Toast() {
  const { text, kind } = toast.value
  return (
    <div role="status" aria-live="polite">
      {text !== '' && (
        <div class={kind === undefined ? 'toast' : `toast ${kind}`}>
          {text}
          {kind !== undefined && (
            <button type="button" onClick={close}>
              Close
            </button>
          )}
        </div>
      )}
    </div>
  )
}

export async function copy(text: string, what: string): Promise<void> {
  try {
    await navigator.clipboard.writeText(text)
    tell(`${what} copied`)
  } catch {
    // A page that came by plain HTTP from another machine has no clipboard.
    question.value = { title: `Copy the ${what.toLowerCase()}`, text, confirm: 'Close', answer: () => undefined }
  }
}

export function CopyCurl({ command }: { command: () => string }) {
  return (
    <button type="button" class="plain" onClick={() => void copy(command(), 'Command')} title="Copy this view as a curl command">
      Copy as curl
    </button>
  )
}

type Question = { title: string; text: string; confirm: string; danger?: boolean; answer: (yes: boolean) => void }
const question = signal<Question | undefined>(undefined)

/** Asks before something that cannot be undone. */
export function ask(title: string, text: string, confirm: string, danger = true): Promise<boolean> {
  return new Promise((resolve) => {
    question.value = { title, text, confirm, danger, answer: resolve }
  })
}

export function Dialogs() {
  const dialog = useRef<HTMLDialogElement>(null)
  const asked = question.value
  useEffect(() => {
    if (asked && dialog.current && !dialog.current.open) dialog.current.showModal()
  }, [asked])
  if (!asked) return null
  const close = (yes: boolean) => {
    dialog.current?.close() // gives the focus back
    question.value = undefined
    asked.answer(yes)
  }
  return (
    <dialog
      ref={dialog}
      aria-labelledby="asked"
      onCancel={(event) => {
        event.preventDefault()
        close(false)
      }}
    >
      <h2 id="asked">{asked.title}</h2>
      {asked.danger === undefined ? <pre>{asked.text}</pre> : <p>{asked.text}</p>}
      <div class="row">
        {asked.danger !== undefined && (
          <button type="button" onClick={() => close(false)}>
            Cancel
          </button>
        )}
        <button type="button" class={asked.danger ? 'danger' : 'main'} onClick={() => close(true)}>
          {asked.confirm}
        </button>
      </div>
    </dialog>
  )
}

/** Tabs with the arrow keys of the pattern that screen readers know. */
export function Tabs<K extends string>(props: { label: string; tabs: [K, ComponentChildren][]; chosen: K; choose: (tab: K) => void; children: ComponentChildren }) {
  const { tabs, chosen, choose } = props
  const list = useRef<HTMLDivElement>(null)
  const before = useRef(tabs[0]?.[0])
  useEffect(() => {
    // A link elsewhere on the page may have chosen the tab.
    const top = list.current?.getBoundingClientRect().top ?? 0
    if (before.current !== chosen && (top < 0 || top > innerHeight - 200)) list.current?.scrollIntoView()
    before.current = chosen
  }, [chosen])
  const move = (event: KeyboardEvent) => {
    const step = event.key === 'ArrowRight' ? 1 : event.key === 'ArrowLeft' ? -1 : 0
    if (step === 0) return
    const at = tabs.findIndex(([key]) => key === chosen)
    const next = tabs[(at + step + tabs.length) % tabs.length]!
    choose(next[0])
    const list = event.currentTarget as HTMLElement
    requestAnimationFrame(() => list.querySelector<HTMLElement>('[aria-selected="true"]')?.focus())
  }
  return (
    <div>
      <div role="tablist" ref={list} aria-label={props.label} onKeyDown={move}>
        {tabs.map(([key, title]) => (
          <button key={key} type="button" role="tab" id={`tab-${key}`} aria-controls="tab-panel" aria-selected={key === chosen} tabIndex={key === chosen ? 0 : -1} onClick={() => choose(key)}>
            {title}
          </button>
        ))}
      </div>
      <div role="tabpanel" id="tab-panel" aria-labelledby={`tab-${chosen}`}>
        {props.children}
      </div>
    </div>
  )
}
