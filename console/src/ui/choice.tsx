/** A few choices side by side, of which one counts. */
export function Choice(props: {
  label: string
  options: [string, string][]
  chosen: string
  choose: (value: string) => void
  after?: string
}) {
  return (
    <span class="choice" role="group" aria-label={props.label}>
      {props.options.map(([value, text]) => (
        <button key={value} type="button" aria-pressed={value === props.chosen} onClick={() => props.choose(value)}>
          {text}
        </button>
      ))}
      {props.after !== undefined && <span class="quiet small">{props.after}</span>}
    </span>
  )
}
