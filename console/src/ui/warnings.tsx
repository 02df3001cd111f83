import type { JSX } from 'preact'
import { sentence } from './format'

/** The warnings in an answer of the node. */
export function Warnings({ texts }: { texts: string[] | undefined }): JSX.Element {
  return (
    <>
      {texts?.map((text) => (
        <p key={text} class="note amber">
          {sentence(text)}
        </p>
      ))}
    </>
  )
}
