/**
 * What a spec may have where, for completion. The server judges; this only suggests.
 * `inside` names the members of its value if `members` does not list them, and `item` is another element where a list is
 * possible. The members of `gains` have names of the reader's choice, which rows gain, each with an expression.
 */
export type Member = { name: string; about: string; value: string; members?: Member[]; inside?: string; values?: string[]; item?: string; gains?: boolean }

const m = (name: string, about: string, value: string, more: Partial<Member> = {}): Member => ({ name, about, value, ...more })
export const durations = ['30s', '1m', '10m', '1h', '1d']
const formats = ['json', 'avro', 'protobuf']
const expression = { values: ['@expression'] }

const unnest = m('unnest', 'a row of each element of an array', '{ "path": "${}", "as": "${item}" }', { inside: 'unnest' })
const window = m('window', 'spans of event time', '{ "tumbling": "${1h}" }', { inside: 'window' })
const lateness = m('allowed_lateness', 'how long windows stay open for late rows', '"${5m}"', { values: durations })

const source: Member[] = [
  m('topic', 'the topic to read', '"${}"', { values: ['@topics'] }),
  m('query', 'a stage to read, or another query', '"${}"', { values: ['@stages'] }),
  m('event_time', 'when it happened: a field or expression', '"${}"', expression),
  m('max_delay', 'how long after its event a record may be stored', '"${5s}"', { values: durations }),
  m('live_from', 'records stored before this time are never late', '"${}"'),
  m('max_out_of_orderness', 'how far the watermark stays behind', '"${10m}"', { values: durations }),
  m('idle_timeout', 'pass over partitions silent for so long', '"${30s}"', { values: durations }),
  m('idle_advance', 'go on with the clock while all are silent', '${true}', { values: ['true', 'false'] }),
  m('envelope', 'read the rows in the records of Kafka Connect', '"${debezium}"', { values: ['debezium', 'connect'] }),
  m('start', 'where to begin', '"${earliest}"', { values: ['earliest', 'latest'], inside: 'start' }),
  m('until', 'read to the end, then complete', '"${end}"', { values: ['end'] }),
  m('filter', 'records to read at all', '"${}"', { inside: 'condition', ...expression }),
  unnest,
  m('event_time_unit', 'unit of numeric times', '"${ms}"', { values: ['s', 'ms', 'us', 'ns'] }),
  m('time_zone', 'of times without a zone', '"${Europe/Berlin}"', { values: ['@zones'] }),
  m('max_ahead', 'how far a record may move the watermark', '"${1h}"', { values: durations }),
  m('format', 'of records without a schema id', '"${json}"', { values: [...formats, 'text', 'csv'] }),
  m('columns', 'the names of the cells of CSV', '["${}"]'),
  m('delimiter', 'between the cells of CSV', '"${;}"'),
  m('message', 'the only Protobuf message or Avro record to read', '"${}"'),
  m('schema', 'a subject, or the schema itself', '"${}"'),
]

const calendar: Member[] = [
  m('time_zone', 'where days and months begin at midnight', '"${Europe/Berlin}"', { values: ['@zones'] }),
  m('offset', 'how much later each window begins', '"${6h}"', { values: ['30m', '1h', '6h'] }),
  lateness,
]

const joined: Member[] = [
  m('on', 'pairs of equal fields, left and right', '[["${}", "${}"]]', { values: ['@pair'] }),
  m('type', 'which rows without a match stay', '"${inner}"', { values: ['inner', 'left', 'right', 'full', 'semi', 'anti'] }),
  m('window', 'how near in time', '{ "within": "${15m}" }', { inside: 'near' }),
  m('filter', 'a further condition for a match', '"${}"', { inside: 'condition', ...expression }),
  m('dedupe_once', 'one match for each left row', '${true}', { values: ['true', 'false'] }),
]
const right = m('right', 'the topic to add', '{ "topic": "${}" }', { inside: 'right' })

/** The members by the place of their object, '' for the query. The node adds the steps and the sink, which Go describes. */
export const grammar: Record<string, Member[]> = {
  '': [
    m('name', 'of the query', '"${}"'),
    m('source', 'the topic to read', '{ "topic": "${}" }', { inside: 'source', item: '{ "topic": "${}" }' }),
    m('sql', 'a SELECT, in place of the source and the steps', '"SELECT ${*} FROM ${}"'),
    m('tables', 'columns, keys and event times of the tables of "sql"', '{ "${topic}": { "event_time": "${}" } }'),
    m('with', 'stages, for questions of several steps', '{ "${stage}": { "source": { "topic": "${}" } } }'),
    m('join', 'two topics or more instead of one', '{ "on": [["${key}", "${key}"]], "window": { "within": "${15m}" },\n    "left": { "topic": "${}" }, "right": { "topic": "${}" } }', {
      inside: 'join',
      item: '{ "as": "${}", "on": [["${left.key}", "${key}"]], "window": { "within": "${15m}" }, "right": { "topic": "${}" } }',
    }),
    unnest,
    m('group_by', 'fields that make a group', '["${}"]', expression),
    window,
    m('aggregate', 'what to compute for a group', '{ "${rows}": "count()" }', { inside: 'aggregate', item: '{ "fn": "${count}", "as": "${}" }' }),
    m('having', 'groups to keep', '"${}"', { inside: 'condition', ...expression }),
    m('emit', 'when a group gives its row', '"${final}"', { values: ['final', 'changes'], inside: 'emit' }),
    lateness,
    m('ttl', 'when a group without a window ends', '"${1d}"', { values: durations }),
    m('late', 'a topic for late rows', '{ "topic": "${}" }', { inside: 'log' }),
    m('on_error', 'a topic for dead letters, or "stop"', '{ "topic": "${}" }', { inside: 'log', values: ['stop'] }),
    m('results', 'how long results are kept', '{ "ttl": "${7d}" }', { inside: 'results' }),
    m('max_state_bytes', 'a limit of memory; the state then continues on disk', '"${256MiB}"'),
    m('max_disk_bytes', 'the size on disk at which the query fails', '"${10GiB}"'),
  ],
  source,
  left: source,
  right: [...source, m('table', 'the latest row of each key counts', '{ "ttl": "${1d}" }', { inside: 'table' })],
  table: [m('ttl', 'how long a row counts', '"${1d}"', { values: durations })],
  start: [m('timestamp', 'the first append time', '"${2024-03-05T14:07:00Z}"'), m('offset', 'the first offset of each partition', '{ "${1:0}": ${2:0} }')],
  unnest: [
    m('path', 'the array', '"${}"', { values: ['@fields'] }),
    m('as', 'name of its element in the row', '"${item}"'),
    m('filter', 'the elements to keep', '"${}"'),
    m('keep_empty', 'a row also for an empty array', '${true}', { values: ['true', 'false'] }),
  ],
  window: [
    m('tumbling', 'windows side by side', '"${1h}"', { values: [...durations, '1w', '1mo'] }),
    m('hopping', 'windows that overlap', '"${3h}"', { values: durations }),
    m('every', 'how often a hopping window begins', '"${1h}"', { values: durations }),
    m('session', 'rows less than this apart', '"${30m}"', { values: durations }),
    ...calendar,
  ],
  near: [
    m('within', 'at most this far apart', '"${15m}"', { values: durations }),
    m('before', 'right rows this long before', '"${1h}"', { values: durations }),
    m('after', 'right rows this long after', '"${1h}"', { values: durations }),
    m('tumbling', 'in the same window', '"${1h}"', { values: durations }),
    ...calendar,
  ],
  join: [m('left', 'a topic', '{ "topic": "${}" }', { inside: 'left' }), right, ...joined, lateness],
  'join[]': [m('as', 'name of the added rows', '"${}"'), right, ...joined, m('left', 'the first topic, in the first join only', '{ "topic": "${}" }', { inside: 'left' })],
  'aggregate[]': [
    m('fn', 'the aggregate', '"${count}"', { values: ['@aggregates'] }),
    m('field', 'what it is computed of', '"${}"', expression),
    m('as', 'member of the output row', '"${}"'),
    m('filter', 'rows that it counts', '"${}"', { inside: 'condition', ...expression }),
    m('by', 'the second argument where it is an expression', '"${}"', expression),
    m('p', 'a percentage, 0 to 100', '${1:90}'),
    m('k', 'how many values', '${1:3}'),
  ],
  emit: [m('changes', 'also a row that has changed', '{ "every": "${10s}" }', { inside: 'changes' })],
  changes: [m('every', 'at most so often', '"${10s}"', { values: durations })],
  log: [m('topic', 'a topic, made when missing', '"${}"', { values: ['@topics'] })],
  results: [m('ttl', 'how long', '"${7d}"', { values: durations }), m('max_bytes', 'how much', '${1:1000000000}')],
  condition: [
    m('field', 'a path', '"${}"', { values: ['@fields'] }),
    m('op', 'the comparison', '"${eq}"', { values: ['eq', 'ne', 'lt', 'le', 'gt', 'ge', 'in', 'contains', 'exists'] }),
    m('value', 'to compare with', '${}'),
    m('and', 'all of them', '[${}]', { inside: 'condition' }),
    m('or', 'one of them', '[${}]', { inside: 'condition' }),
    m('not', 'the opposite', '{ ${} }', { inside: 'condition' }),
  ],
}

/** Members that a stage does not have. */
export const ofWholeQuery = new Set(['name', 'sql', 'tables', 'with', 'sink', 'late', 'on_error', 'results'])

/** Members whose own members have names of the reader's choice, each with an expression. */
export const named = new Set(['aggregate', 'select', 'group_by'])
