import type { Diagnostic } from '@codemirror/lint'
import type { EditorState } from '@codemirror/state'
import type { SyntaxNode } from '@lezer/common'
import { codeUnits } from './editor'
import { treeOf } from './outline'

/** A problem as POST /queries/validate names it. Columns count characters, from 1. */
export type Problem = { pointer: string; message: string; line: number; column: number }

const inExpression = / ?\(column (\d+) of the expression\)/

/** The characters that a problem is about. */
export function diagnosticOf(state: EditorState, problem: Problem): Diagnostic {
  const line = state.doc.line(Math.min(Math.max(problem.line, 1), state.doc.lines))
  const from = Math.min(line.from + codeUnits(line.text, problem.column - 1), state.doc.length)
  const node = treeOf(state).resolveInner(from, 1)
  const token = node.from === from && ['String', 'PropertyName', 'Number', 'True', 'False', 'Null'].includes(node.name) ? node : undefined
  const group = node.name === '[' || node.name === '{' ? node.parent : null // marked whole where it is on one line
  const end = token?.to ?? (group && group.to <= line.to ? group.to : Math.min(from + 1, state.doc.length))
  const inner = inExpression.exec(problem.message)
  const range = token && inner ? insideString(state, token, Number(inner[1])) : { from, to: end }
  return { ...range, severity: 'error', message: problem.message.replace(inExpression, '') }
}

/** The word at a column of the expression that a JSON string holds, escapes counted once. */
function insideString(state: EditorState, token: SyntaxNode, column: number): { from: number; to: number } {
  const raw = state.sliceDoc(token.from + 1, token.to - 1)
  const characters = /\\u[0-9a-fA-F]{4}|\\.|[\s\S]/gu
  let from = raw.length
  for (let at = characters.exec(raw), n = 1; at; at = characters.exec(raw), n++) {
    if (n === column) {
      from = at.index
      break
    }
  }
  const word = /^[\w.]+/.exec(raw.slice(from))?.[0].length ?? 1
  // Where the expression ends too early there is nothing to mark but its closing quote.
  const begin = token.from + 1 + Math.min(from, raw.length)
  return { from: begin, to: Math.min(begin + word, token.to) }
}
