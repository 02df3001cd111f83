import { call, Refusal } from '../api/client'
import { askingBeforeLoss } from '../consent'
import { ask } from '../ui/parts'
import { loadDefinition } from './definition'
import { isOneStatement } from './language'

/** `options` is what stands between the name and AS, without comments and layout. */
export type Replacement = { name: string; options: string; select: string }

const token = /--.*|\/\*[^]*?\*\/|'[^']*'|"(?:[^"]|"")*"|[\p{L}\w$]+|\S/gu
const beginning = ['create', 'or', 'replace', 'materialized', 'view']

const unquoted = (word: string): string =>
  word.startsWith('"') ? word.slice(1, -1).replaceAll('""', '"') : word.toLowerCase()

/** The parts of a text that is one CREATE OR REPLACE MATERIALIZED VIEW. The node checks the rest of its syntax. */
export function parseReplacement(text: string): Replacement | undefined {
  const tokens = [...text.matchAll(token)].filter(([word]) => !/^(--|\/\*)/.test(word))
  const words = tokens.map(([word]) => word)
  if (beginning.some((word, i) => words[i]?.toLowerCase() !== word) || !isOneStatement(text)) return undefined
  let afterName = beginning.length + 1
  while (words[afterName] === '.') afterName += 2
  const as = words.findIndex((word, i) => i >= afterName && word.toLowerCase() === 'as')
  const at = as < 0 ? text.length : tokens[as]!.index + 'as'.length
  return {
    name: words.slice(beginning.length, afterName).map(unquoted).join('').replace(/^public\./, ''),
    options: words.slice(afterName, as).join(' '),
    select: text.slice(at),
  }
}

/** The statement that replaces a view by its newest definition. */
export const loadReplacement = async (name: string, signal?: AbortSignal): Promise<string> =>
  (await loadDefinition(name, signal)).replace(/^CREATE /, 'CREATE OR REPLACE ')

/** Rebuilds go on after this time, and the page of the view shows their progress. */
const waitMs = 10_000

/** `rebuilding` says that the definition is stored, but that some views have not switched to their new rows. */
export type Saved = { warnings: string[]; rebuilding: boolean }

const hasState = (error: unknown, sqlstate: string): error is Refusal =>
  error instanceof Refusal && error.detail['sqlstate'] === sqlstate

/**
 * Runs `statement`, which replaces the view `name`. It asks first if the view no longer has the definition `known`, or
 * if rows would be lost, and returns undefined if the reader declines.
 */
export async function replaceView(name: string, statement: string, known: string): Promise<Saved | undefined> {
  const before = await loadReplacement(name)
  const changed = 'Somebody has changed the view since you opened it. Your definition takes the place of theirs.'
  if (before !== known && !(await ask(`Replace the definition of ${name}?`, changed, 'Replace'))) return undefined
  const run = async (options: { allow_loss?: string; from_now?: string }): Promise<Saved> => {
    const query = { timeout_ms: waitMs, ...options }
    try {
      const { notices = [] } = await call('post', '/sql', { query, body: { sql: statement } })
      return { warnings: notices, rebuilding: false }
    } catch (error) {
      // The time can also run out before anything is stored.
      if (hasState(error, '57014') && (await loadReplacement(name)) !== before) return { warnings: [], rebuilding: true }
      throw error
    }
  }
  return askingBeforeLoss('Save', name, { run: (allow_loss) => run({ allow_loss }), fromNow: () => run({ from_now: '1' }) })
}
