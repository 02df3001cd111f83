import { call } from '../api/client'

/** `name` is the name in Leat, such as shop.orders. `sql` is how a statement writes it, with quotes if it needs them. */
export type SqlTable = { name: string; sql: string; schema: string; relation: string; kind: string }
export type TableColumn = { name: string; sql: string; type: string }

const tablesSql = `
  SELECT CASE nspname WHEN 'public' THEN '' ELSE nspname || '.' END || relname AS name, c.oid::regclass AS sql,
    nspname AS schema, relname AS relation,
    CASE relkind WHEN 'r' THEN 'table' WHEN 'v' THEN 'view' ELSE 'query' END AS kind
  FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
  WHERE relkind IN ('r', 'v', 'm') AND nspname NOT IN ('pg_catalog', 'information_schema')
  ORDER BY relkind = 'm', 1`

const columnsSql = `
  SELECT attname AS name, quote_ident(attname) AS sql, format_type(atttypid, atttypmod) AS type
  FROM pg_catalog.pg_attribute WHERE attrelid = $1::regclass AND attnum > 0 ORDER BY attnum`

/**
 * The tables that the token may read. The columns of a table are loaded when they are first needed, because the node
 * may have to sample its records. Answers are cached, except for failures and empty ones.
 */
export class Catalogue {
  private readonly answers = new Map<string, Promise<unknown[]>>()

  tables(): Promise<SqlTable[]> {
    return this.select(tablesSql)
  }

  async columns(table: SqlTable): Promise<TableColumn[]> {
    const columns = await this.select<TableColumn>(columnsSql, table.sql)
    return columns.map((column) => ({ ...column, type: shortType(column.type) }))
  }

  /** Empties the cache, after a statement that may have changed the tables. */
  forget(): void {
    this.answers.clear()
  }

  private async select<Row>(sql: string, ...params: string[]): Promise<Row[]> {
    const key = sql + params.join()
    const answer = this.answers.get(key) ?? call('post', '/sql', { body: { sql, params } }).then((a) => a.rows ?? [])
    this.answers.set(key, answer)
    if ((await answer.catch(() => [])).length === 0) this.answers.delete(key)
    return (await answer) as Row[]
  }
}

/** The name by which a type is usually written, such as timestamptz. */
export const shortType = (type: string): string =>
  type
    .replace(/(\(\d\))? with time zone/, 'tz$1')
    .replace(' without time zone', '')
    .replace('character varying', 'varchar')
    .replace('double precision', 'float8')
