import { autocompletion, ifNotIn, snippetCompletion } from '@codemirror/autocomplete'
import type { Completion, CompletionContext, CompletionResult, CompletionSource } from '@codemirror/autocomplete'
import { keywordCompletionSource, PostgreSQL, schemaCompletionSource, SQLDialect } from '@codemirror/lang-sql'
import { syntaxTree } from '@codemirror/language'
import type { Diagnostic } from '@codemirror/lint'
import type { EditorState, Extension } from '@codemirror/state'
import type { SyntaxNode } from '@lezer/common'
import { loadCalls } from '../editor/calls'
import { codeUnits } from '../editor/editor'
import type { Catalogue, SqlTable, TableColumn } from './catalogue'

const words = (text: string): string => text.replace(/\s+/g, ' ')

// The library's list for Postgres has hundreds of words that Leat has no use for. Many of them, such as "name" and "c",
// are common as columns and aliases, and the library completes nothing after a keyword and a dot.
const dialect = SQLDialect.define({
  ...PostgreSQL.spec,
  keywords: words(`all and any array as asc between by cascade case cast copy create cross cube current current_date
    current_timestamp default delete desc distinct drop else end escape except exclude exists explain fetch filter first
    following from full group grouping having if ilike in inner insert intersect into is join key last lateral left like
    limit materialized natural not nulls offset on only or order ordinality outer over partition preceding primary range
    replace right rollup row rows select set sets similar table then ties to unbounded union update using values view
    when where window with within zone`),
  types: words(`bigint boolean bytea char date decimal double float8 int integer interval jsonb numeric precision real
    smallint text time timestamp timestamptz timetz uuid varchar`),
})

/** Highlights SQL, and completes its keywords, tables, columns and functions. */
export function sqlLanguage(catalogue: Catalogue): Extension {
  const sources = [
    (context: CompletionContext) => completeName(context, catalogue),
    unqualified(keywordCompletionSource(dialect, true)),
    unqualified(functionSource()),
  ]
  const override = sources.map((source) => ifNotIn(['String', 'Number', 'LineComment', 'BlockComment'], source))
  // Lines often end with a new name. If a completion were selected at once, Enter would replace that name.
  return [dialect.extension, autocompletion({ override, selectOnOpen: false, interactionDelay: 0 })]
}

const word = /[\p{L}\p{N}_]*/u
const wholeWord = /^[\p{L}\p{N}_]*$/u
const isQualified = (context: CompletionContext): boolean => context.matchBefore(/[."][\p{L}\p{N}_]*/u) !== null

const unqualified =
  (source: CompletionSource): CompletionSource =>
  (context) =>
    isQualified(context) ? null : source(context)

function offer(context: CompletionContext, options: Completion[]): CompletionResult | null {
  const { from } = context.matchBefore(word)!
  return from < context.pos || context.explicit ? { from, options, validFor: wholeWord } : null
}

function functionSource(): CompletionSource {
  const options = loadCalls().then(({ sql }) =>
    sql.map(([label, detail, info]) =>
      snippetCompletion(detail === '()' ? `${label}()` : `${label}(\${})`, { label, detail, info, boost: -2 }),
    ),
  )
  return async (context) => offer(context, await options)
}

const columnOption = ({ name, sql, type }: TableColumn): Completion => ({
  label: name,
  apply: sql,
  detail: type,
  boost: 2,
})
const tableOption = ({ name, sql, kind }: SqlTable): Completion => ({ label: name, apply: sql, detail: kind, boost: 1 })

/** Offers all tables, and the columns of those that the statement names. The library resolves aliases and schemas. */
async function completeName(context: CompletionContext, catalogue: Catalogue): Promise<CompletionResult | null> {
  const tables = await catalogue.tables().catch(() => []) // the list of tables shows the error
  const names = namesAround(context)
  const columns = await Promise.all(
    tables.map(async (table) =>
      names.has(table.name.toLowerCase()) ? (await catalogue.columns(table).catch(() => [])).map(columnOption) : [],
    ),
  )
  const paths = tables.map((table) => `${table.schema}.${table.relation.replaceAll('.', '\\.')}`)
  const schema = Object.fromEntries(paths.map((path, i) => [path, columns[i]!]))
  const resolved = await schemaCompletionSource({ dialect, schema, defaultSchema: 'public' })(context)
  if (isQualified(context)) return resolved
  const aliases = resolved?.options.filter(({ type }) => type === 'constant') ?? []
  const wantsTable = context.matchBefore(/\b(from|join|into|update)\s+\w*/i) !== null
  const boosted = tables.map((table) => ({ ...tableOption(table), ...(wantsTable && { boost: 3 }) }))
  return offer(context, [...boosted, ...columns.flat(), ...aliases])
}

/** The names in the statement at the cursor, in lower case and without quotes. */
function namesAround({ state, pos }: CompletionContext): Set<string> {
  const names = new Set<string>()
  syntaxTree(state)
    .topNode.childBefore(pos)
    ?.cursor()
    .iterate(({ name, from, to }) => {
      if (name.endsWith('Identifier')) names.add(state.sliceDoc(from, to).replaceAll('"', '').toLowerCase())
    })
  return names
}

/** Whether a script has anything besides comments and white space. */
export const hasStatement = (script: string): boolean =>
  dialect.language.parser.parse(script).topNode.getChild('Statement') !== null

export const isOneStatement = (script: string): boolean =>
  dialect.language.parser.parse(script).topNode.getChildren('Statement').length === 1

/** Whether a script is a single statement of a kind that a materialized view can have. */
export function isOneSelect(script: string): boolean {
  const statements = dialect.language.parser.parse(script).topNode.getChildren('Statement')
  return statements.length === 1 && /^(\(|(select|with|table|values)\b)/i.test(script.slice(statements[0]!.from))
}

/** Marks the token at the position of an error. The node counts code points from 1, and the editor UTF-16 units. */
export function markAt(state: EditorState, position: number, message: string): Diagnostic {
  const text = state.doc.toString().trimEnd()
  const at = codeUnits(text, position - 1)
  // If the statement ends too early, its last word is marked.
  if (at === text.length)
    return { from: state.wordAt(at)?.from ?? Math.max(0, at - 1), to: at, severity: 'error', message }
  let token: SyntaxNode = syntaxTree(state).resolveInner(at, 1)
  if (token.parent?.name === 'CompositeIdentifier') token = token.parent
  // The library ends a name at the first letter that is not ASCII.
  const end = token.from === at ? token.to : at + codeUnits(text.slice(at), 1)
  const inWord = wholeWord.test(text.charAt(end - 1))
  return { from: at, to: inWord ? (state.wordAt(end)?.to ?? end) : end, severity: 'error', message }
}
