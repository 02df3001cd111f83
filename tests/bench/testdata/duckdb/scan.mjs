// Answers the query over events with DuckDB, once for each line of its input, and prints the rows and seconds.
import { createInterface } from 'node:readline'
import { DuckDBInstance } from '@duckdb/node-api'

const connection = await (await DuckDBInstance.create(':memory:')).connect()
const query = `
  SELECT user, ts - ts % 10000 AS start, count(*) AS n, sum(amount) AS total
  FROM read_ndjson('${process.argv[2]}', columns = {ts: 'BIGINT', user: 'VARCHAR', amount: 'DOUBLE', status: 'VARCHAR'})
  WHERE status = 'ok' AND amount > 10 GROUP BY ALL ORDER BY start, user`

for await (const _ of createInterface({ input: process.stdin })) {
  const began = performance.now()
  const answer = await connection.runAndReadAll(query)
  console.log(answer.currentRowCount, (performance.now() - began) / 1000)
}
process.exit(0)
