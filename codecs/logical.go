package codecs

// Logical says what a value stands for, where its kind does not tell. Expressions choose their operations on times by
// it, see package temporal, and sinks the types of their columns. The numbers are stored, so they must not change.
type Logical uint8

// The logical types. A time is either an Int with milliseconds since 1970 (since midnight for a time of day), or a
// String in the notation of ISO 8601, which may have more digits.
const (
	NoLogical             Logical = iota
	LogicalDate                   // a day without a time
	LogicalTimestamp              // an instant
	LogicalLocalTimestamp         // a date and time without a time zone
	LogicalTime                   // a time of day without a time zone
	LogicalZonedTime              // a time of day with an offset, as a String
	LogicalInterval               // a length of time, as a String
	LogicalUUID                   // a String
	LogicalJSON                   // a document, which may be of any kind
)

var logicalNames = [...]string{"", "date", "timestamptz", "timestamp", "time", "timetz", "interval", "uuid", "JSON"}

// String returns the name of the type for messages, "" for NoLogical.
func (l Logical) String() string {
	if int(l) < len(logicalNames) {
		return logicalNames[l]
	}
	return "invalid"
}

// ConnectType is the name and the parameters of a schema of Kafka Connect, such as "io.debezium.time.Date". The name
// may also be that of a logical type of Avro.
type ConnectType struct {
	Name       string
	Parameters map[string]string
	AvroTime   bool // it has a logical type of Avro, by which decoders that are not exact return milliseconds
}
