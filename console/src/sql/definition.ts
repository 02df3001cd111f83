import { call, type QueryStatus } from '../api/client'
import { isObject, type JsonObject } from '../api/json'
import { offersLoss } from '../consent'

/** Whether the last replacement of a query has been given up, because it would have lost rows. */
export const isRefused = (query: QueryStatus): boolean => offersLoss(query.rebuild?.error ?? '')

/** The spec of the newest definition, which during a rebuild is not the one that runs. */
export function newestSpec(query: QueryStatus): JsonObject {
  const { spec } = isRefused(query) ? query : (query.rebuild ?? query)
  return isObject(spec) ? spec : {}
}

/** Whether a query is a materialized view. Its status lacks `sql` if the statement cannot be planned, so the spec decides. */
export const isView = (query: QueryStatus): boolean => typeof newestSpec(query)['sql'] === 'string'

/** The statement that makes the newest definition of a view, with all of its options. */
export async function loadDefinition(name: string, signal?: AbortSignal): Promise<string> {
  const sql = `SHOW CREATE MATERIALIZED VIEW "${name.replaceAll('"', '""')}"`
  const { rows } = await call('post', '/sql', { body: { sql }, ...(signal && { signal }) })
  return (rows as { create_sql: string }[])[0]!.create_sql
}
