/** Keeps the text of an editor for this tab. If the browser has no room for it, the outdated draft is removed. */
export function keepDraft(key: string, draft: string): void {
  try {
    sessionStorage.setItem(key, draft)
  } catch {
    sessionStorage.removeItem(key)
  }
}

/** An unfinished text outlasts other pages and a reload. `of` is the definition that it changes. */
type Change = { of: string; text: string }

export function keepChange(key: string, of: string, text: string): void {
  if (text === of) sessionStorage.removeItem(key)
  else keepDraft(key, JSON.stringify({ of, text } satisfies Change))
}

/** The unfinished text, unless it was begun from another definition than `of`. */
export function storedChange(key: string, of: string): string | undefined {
  const stored = sessionStorage.getItem(key)
  const change = stored === null ? undefined : (JSON.parse(stored) as Change)
  return change?.of === of ? change.text : undefined
}
