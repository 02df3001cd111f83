import type { JSX } from 'preact'
import { sentence } from './format'

/** The warnings in an answer of the node. */
export function Warnings({ texts }: { texts: string[] | undefined }): JSX.Element {
  return (
    <>
      {texts?.map((text) => (
        <p key={text} class="note amber">
          {withCalls(sentence(text))}
        </p>
      ))}
    </>
  )
}

/** A message of the node, with the calls that it recommends as code. */
export const withCalls = (text: string): (JSX.Element | string)[] =>
  text.split(/`([A-Z]+ \/[^`]*)`/).map((part, i) => (i % 2 === 1 ? <code key={part}>{part}</code> : part))
