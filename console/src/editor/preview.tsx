import { call } from '../api/client'
import { isObject, type Json } from '../api/json'
import { payloadOf, textMember, type Failures } from '../api/logs'
import { allFail } from '../queries'
import { count } from '../ui/format'
import { RowTable, Value } from '../ui/rows'
import { Warnings } from '../ui/warnings'

type Counts = Failures & { in: number; used: number; filtered: number; late: number; out: number }
export type Preview = { rows: Json[]; counts: Counts; truncated: boolean; warnings?: string[]; dead_letters: Json[]; late: Json[] }

const previewed = 10_000 // records

/** Runs a spec over the last records of its inputs. */
export async function loadPreview(spec: string | Json, signal: AbortSignal): Promise<Preview> {
  const query = { records: previewed, limit: 100 }
  return (await call('post', '/queries/preview', { body: spec, query, signal })) as unknown as Preview
}

/** The rows of a preview, and what became of its input. `told` are the warnings that the page shows elsewhere. */
export function PreviewRows({ preview, told = [] }: { preview: Preview; told?: string[] | undefined }) {
  const failed = preview.dead_letters ?? []
  return (
    <div class="stack">
      <p class="small" data-counts>
        <b>{count(preview.counts.in)}</b> in = <b>{count(preview.counts.used)}</b> used + <b>{count(preview.counts.filtered)}</b> filtered + <b>{count(preview.counts.late)}</b> late +{' '}
        <b>{count(preview.counts.dead_lettered)}</b> dead-lettered
        {(preview.counts.failed_panes ?? 0) > 0 && <>, and <b>{count(preview.counts.failed_panes ?? 0)}</b> failed {preview.counts.failed_panes === 1 ? 'row' : 'rows'} of groups or joins</>}
      </p>
      <Warnings texts={preview.warnings?.filter((warning) => !told.includes(warning))} />
      {failed.length > 0 && (
        <ul class="stack">
          {failed.slice(0, 3).map((letter, i) => (
            <Failure key={i} letter={letter} />
          ))}
        </ul>
      )}
      {preview.rows.length > 0 ? <RowTable rows={preview.rows} label="Preview" /> : <p class="empty">{nothing(preview.counts)}</p>}
    </div>
  )
}

function nothing(counts: Counts): string {
  if (counts.in === 0) return 'There are no records yet.'
  if (allFail(counts)) return 'Every row fails, for the reasons above.'
  return counts.filtered === counts.in ? 'The filter drops every row.' : 'No row comes out.'
}

/** A record that fails, and why. */
function Failure({ letter }: { letter: Json }) {
  if (!isObject(letter)) return null
  return (
    <li class="note red">
      {textMember(letter, 'operator')}: {textMember(letter, 'reason')}
      <div class="mono small">
        <Value value={payloadOf(textMember(letter, 'value_b64')).value} />
      </div>
    </li>
  )
}
