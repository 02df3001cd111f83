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

	LeaderEpochs
	FetchByTopicID
	ScramSeed
	Prefetch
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

	LeaderEpochs:   {V07, "leader epochs"},
	FetchByTopicID: {V07, "fetches by topic ID"},
	ScramSeed:      {V07, "seed for the salts of SCRAM"},
	Prefetch:       {V07, "prefetching of reads"},

	KafkaConnectors: {V07, "sources or sinks for Kafka"},
	CutBases:        {V07, "cuts that list only the changed tables"},
}

// String returns the name of the feature in messages.
func (f Feature) String() string { return definitions[f].text }
