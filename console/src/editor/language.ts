import { autocompletion } from '@codemirror/autocomplete'
import { json } from '@codemirror/lang-json'
import type { Extension } from '@codemirror/state'
import { Decoration, MatchDecorator, ViewPlugin } from '@codemirror/view'
import { completions, type Knowledge } from './complete'

// The grammar of JSON has no comments. What looks like one inside a string is none.
const comments = new MatchDecorator({
  regexp: /"(?:[^"\\]|\\.)*"|\/\/.*|\/\*.*?\*\//g,
  decorate: (add, from, to, match) => match[0].startsWith('/') && add(from, to, Decoration.mark({ class: 'comment' })),
})
const quietComments = ViewPlugin.define(
  (view) => ({
    marks: comments.createDeco(view),
    update(change) {
      this.marks = comments.updateDeco(change, this.marks)
    },
  }),
  { decorations: (plugin) => plugin.marks },
)

/** Highlights and completes the spec of a query. */
export const specLanguage = (knowledge: Knowledge): Extension => [
  json(),
  quietComments,
  autocompletion({ override: [completions(knowledge)] }),
]
