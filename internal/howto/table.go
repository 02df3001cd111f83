package howto

// Calls that name objects. Words in capitals are for the user to fill in.
//
// Advice names a replacement, which repeats no row. It names a rebuild only if the results or a sink need the rows of
// earlier records, or if no replacement is possible.
const (
	ShowQuery       Call = "`GET /queries/%s`"
	EditQuery       Call = "`PUT /queries/%s?state=keep` (body: the spec)"
	ReplaceQuery    Call = "`PUT /queries/%s?state=replace` (body: the spec)"
	RebuildQuery    Call = "`PUT /queries/%s?state=rebuild` (body: the spec)"
	ChangeWithSpec  Call = "`PUT /queries/%s` (body: the new spec)"
	EditWithSpec    Call = "`PUT /queries/%s?state=keep` (body: the new spec)"
	ReplaceWithSpec Call = "`PUT /queries/%s?state=replace` (body: the new spec)"
	RebuildWithSpec Call = "`PUT /queries/%s?state=rebuild` (body: the new spec)"
	MoveQuery       Call = "`PUT /queries/%s?state=rebuild&node=%s` (body: the spec)"
	PauseQuery      Call = "`POST /queries/%s/pause`"
	ResumeQuery     Call = "`POST /queries/%s/resume`"
	RestartQuery    Call = "`POST /queries/%s/restart`"
	ShowSpec        Call = "`GET /queries/%s` (member: spec)"
	ShowSteps       Call = "`GET /queries/%s/plan`"
	ShowOpenWindows Call = "`GET /queries/%s/open`"
	ShowLateRows    Call = "`GET /queries/%s/late`"
	ShowDeadLetters Call = "`GET /queries/%s/dead-letters`"
	ShowSource      Call = "`GET /sources/%s`"
	EditSource      Call = "`PUT /sources/%s` (body: the spec)"
	ReplaceSource   Call = "`PUT /sources/%s` (body: the new spec)"
	ResumeSource    Call = "`POST /sources/%s/resume`"
	CopyTable       Call = "`POST /sources/%s/copy?table=%s`"
	AbandonSource   Call = "`DELETE /sources/%s?keep_slot=1`"
	Produce         Call = "`POST /broker/topics/%s/produce` (body: a record)"
	ProduceFile     Call = "`POST /broker/topics/%s/produce-ndjson?file=FILE` (body: the file)"
	RegisterSchema  Call = "`POST /subjects/%s/versions?file=FILE` (body: the file)"
	Subject         Call = "the parameter `subject=%s`"
	DeleteTopic     Call = "`DELETE /broker/topics/%s`"
	AddPartitions   Call = "`PATCH /broker/topics/%s {\"partitions\":N}`"
	CompactTopic    Call = "`POST /broker/retention {\"topic\":\"%s\",\"cleanup\":\"compact\"}`"
	InheritLimits   Call = "`POST /broker/retention {\"topic\":\"%s\",\"partition\":%s," +
		"\"ttl_ms\":null,\"max_bytes\":null}`"
	PutKey           Call = "`POST /kv/%s/KEY` (body: the value)"
	AbortTransaction Call = "`POST /transactions/abort {\"transactional_id\":\"%s\"}`"
)

// Calls without names.
const (
	RunQuery          = "`POST /queries/run` (body: the spec)"
	ShowTopRows       = "`GET /queries/NAME/view?order=-total&limit=10`"
	SkipResults       = "`GET /queries/NAME/results?offset=10`"
	RunSQL            = "`POST /sql` (body: the statement)"
	ExportCSV         = "`POST /sql?format=csv` (body: the statement)"
	CopyCSV           = "`POST /sql {\"sql\":\"COPY t FROM STDIN CSV\",\"data\":\"…\"}`"
	ApplyFiles        = "`POST /definitions` (body: the files)"
	CreateSource      = "`POST /sources` (body: the spec)"
	ValidateSource    = "`POST /sources/validate` (body: the spec)"
	ListSources       = "`GET /sources`"
	ListConnections   = "`GET /connections`"
	ListTransactions  = "`GET /transactions`"
	ShowCluster       = "`GET /cluster`"
	ShowAbortedRanges = "`GET /cluster` (member: transaction_ranges)"
)

// Options with which to repeat a request.
const (
	AllowLoss   = "the parameter `allow_loss=1`"
	Timeout     = "the parameter `timeout_ms`"
	Force       = "the parameter `force=1`"
	Prune       = "the parameter `prune=1`"
	FromNow     = "the parameter `from_now=1`"
	Prefix      = "the parameter `prefix`"
	Repartition = "the parameter `repartition=1`"
	NoTTL       = "`\"ttl_ms\":0`"
	NoMaxBytes  = "`\"max_bytes\":0`"
	Permanent   = "permanent=true" // as Confluent's registry writes it
)

// Translation has the equivalents of a call. They have its names, in the same order.
type Translation struct {
	Call      Call
	Command   string
	Statement string // "" if SQL has none
}

// Table returns the translations of all calls and options.
func Table() []Translation {
	return []Translation{
		{ShowQuery, `"leat query show %s"`, "SELECT * FROM leat_catalog.status WHERE name = '%s'"},
		{EditQuery, `"leat query edit %s --from-now"`, ""},
		{ReplaceQuery, `"leat query edit %s --replace"`, ""},
		{RebuildQuery, `"leat query edit %s --rebuild"`, ""},
		{ChangeWithSpec, `"leat query edit %s -f SPEC.json"`, ""},
		{EditWithSpec, `"leat query edit %s --from-now -f SPEC.json"`, ""},
		{ReplaceWithSpec, `"leat query edit %s --replace -f SPEC.json"`, ""},
		{RebuildWithSpec, `"leat query edit %s --rebuild -f SPEC.json"`, ""},
		{MoveQuery, `"leat query edit %s --rebuild --node %s"`, ""},
		{PauseQuery, `"leat query pause %s"`, ""},
		{ResumeQuery, `"leat query resume %s"`, ""},
		{RestartQuery, `"leat query restart %s"`, ""},
		{ShowSpec, `"leat query show %s -o json"`, ""},
		{ShowSteps, `"leat query top %s --once"`, ""},
		{ShowOpenWindows, `"leat query results %s --open"`, ""},
		{ShowLateRows, `"leat query late %s"`, "SELECT * FROM leat_catalog.late_rows WHERE name = '%s'"},
		{ShowDeadLetters, `"leat query dead-letters %s"`, "SELECT * FROM leat_catalog.dead_letters WHERE name = '%s'"},
		{ShowSource, `"leat source show %s"`, ""},
		{EditSource, `"leat source edit %s"`, ""},
		{ReplaceSource, `"leat source edit %s -f SPEC.json"`, ""},
		{ResumeSource, `"leat source resume %s"`, ""},
		{CopyTable, `"leat source copy %s %s"`, ""},
		{AbandonSource, `"leat source delete %s --keep-slot"`, ""},
		{Produce, `"leat produce %s VALUE"`, ""},
		{ProduceFile, `"leat produce %s -f FILE"`, ""},
		{RegisterSchema, `"leat schema register %s -f FILE"`, ""},
		{Subject, "--subject %s", ""},
		{DeleteTopic, `"leat topic delete %s"`, ""},
		{AddPartitions, `"leat topic update %s --partitions N"`, ""},
		{CompactTopic, `"leat topic retention %s --cleanup compact"`, ""},
		{InheritLimits, `"leat topic retention %s --partition %s --inherit"`, ""},
		{PutKey, `"leat kv put %s KEY VALUE"`, ""},
		{AbortTransaction, `"leat transactions abort %s"`, ""},

		{RunQuery, `"leat query run SPEC.json"`, ""},
		{ShowTopRows, `"leat query view NAME --order -total --limit 10"`, ""},
		{SkipResults, `"leat query results NAME --offset 10"`, ""},
		{RunSQL, `"leat sql STATEMENT"`, ""},
		{ExportCSV, `"leat sql STATEMENT -o csv"`, ""},
		{CopyCSV, `"leat sql 'COPY t FROM STDIN CSV' <FILE"`, `\copy t FROM 'FILE' CSV`},
		{ApplyFiles, `"leat apply DIR"`, ""},
		{CreateSource, `"leat source create -f SPEC.json"`, ""},
		{ValidateSource, `"leat source validate -f SPEC.json"`, ""},
		{ListSources, `"leat source list"`, ""},
		{ListConnections, `"leat source connections"`, ""},
		{ListTransactions, `"leat transactions list"`, ""},
		{ShowCluster, `"leat cluster status"`, ""},
		{ShowAbortedRanges, `"leat doctor"`, ""},

		{AllowLoss, "--allow-loss", `"SET leat.allow_loss = on"`},
		{Timeout, "--timeout", "SET statement_timeout"},
		{Force, "--force", ""},
		{Prune, "--prune", ""},
		{FromNow, "--from-now", `"SET leat.from_now = on"`},
		{Prefix, "--prefix", ""},
		{Repartition, "--repartition", ""},
		{NoTTL, "--ttl 0", ""},
		{NoMaxBytes, "--max-bytes 0", ""},
		{Permanent, "--permanent", ""},
	}
}
