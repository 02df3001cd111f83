package feature

// Feature names something that a cluster may use from some version on. Its number is neither stored nor sent.
type Feature uint8

// The features, which definitions describes. Every version has None.
const (
	None Feature = iota

	TopicIDs
	ConsumerProtocol
	StatementLocks
	Moments
	SpilledWindows
	LaterPlanners
	KeepLatest
	RecordOptions
	CanonicalKeys
	WidenedSums
	RebuildElsewhere

	LeaderEpochs
	FetchByTopicID
	ScramSeed
	SpilledValues
	ExactRecords
	PairsOnArrival
	FileJoins
	MaxDelay
	AppendTime
	MessageChoice
	RecordType
	DecodedKeys
	UnnestLists
	UnnestFilters
	SelectWildcard
	FindAndFlatten
	HashFunctions
	KeepTypes
	KeepHeaders
	KeepKey
	Prefetch
	ViewBindings
	RegroupedRows
	WebhookBatchEdits
	RenamedQueries
	KafkaConnectors
	CutBases

	count
)

// definitions has the first version of each feature, and a text that completes "release 0.5 has no".
var definitions = [count]struct {
	since Version
	text  string
}{
	TopicIDs:         {V06, "topic IDs"},
	ConsumerProtocol: {V06, "group.protocol=consumer"},
	StatementLocks:   {V06, "locks for statements"},
	Moments:          {V06, "reads at one moment"},
	SpilledWindows:   {V06, "windows, sessions or joins of streams on disk"},
	LaterPlanners:    {V06, "SQL planners 2 to 5"},
	KeepLatest:       {V06, `"keep_latest"`},
	RecordOptions:    {V06, "generated columns, bad_records, formats text and csv, or canonical record keys"},
	CanonicalKeys:    {V06, "canonical record keys for jsonb and bpchar"},
	WidenedSums:      {V06, "sums that continue when their column is widened"},
	RebuildElsewhere: {V06, "rebuild of a query on another node"},

	LeaderEpochs:   {V07, "leader epochs"},
	FetchByTopicID: {V07, "fetches by topic ID"},
	ScramSeed:      {V07, "seed for the salts of SCRAM"},
	SpilledValues:  {V07, "large groups on disk"},
	ExactRecords:   {V07, "exact record keys or inferred Protobuf messages"},
	PairsOnArrival: {V07, `"emit": "changes" for joins`},
	FileJoins:      {V07, `join without "window" or "ttl"`},
	MaxDelay:       {V07, `"max_delay"`},
	AppendTime:     {V07, "record_append_time()"},
	MessageChoice:  {V07, `"message"`},
	RecordType:     {V07, "record_type()"},
	DecodedKeys:    {V07, "decoded_key(), record_decoded_key() or fields of key()"},
	UnnestLists:    {V07, `list in "unnest", and no third "unnest"`},
	UnnestFilters:  {V07, `"filter" in "unnest"`},
	SelectWildcard: {V07, `"*" in "select"`},
	FindAndFlatten: {V07, "find() or flatten()"},
	HashFunctions:  {V07, "hash functions"},
	KeepTypes:      {V07, `"keep_types"`},
	KeepHeaders:    {V07, `"keep_headers"`},
	KeepKey:        {V07, `"key": "key()" for sinks`},
	Prefetch:       {V07, "prefetching of reads"},
	ViewBindings:   {V07, "stored bindings of plain views"},
	RegroupedRows:  {V07, "sink keys that rely on citext"},

	WebhookBatchEdits: {V07, `edits of "batch"`},
	RenamedQueries:    {V07, "renaming of queries"},
	KafkaConnectors:   {V07, "sources or sinks for Kafka"},
	CutBases:          {V07, "cuts that list only the changed tables"},
}

// String returns the name of the feature in messages.
func (f Feature) String() string { return definitions[f].text }
