package functions

// missing has the functions that deal with missing values and with what a record has besides its fields. The compiler
// makes operators and fields of them.
var missing = []*Function{
	{Name: "coalesce", Also: "ifnull nvl zeroifnull", Args: []Arg{anything("a"), anything("b").upTo(1 << 10)},
		Doc: "the first value that is not null"},
	{Name: "nullif", Args: []Arg{anything("a"), anything("b")}, Doc: "null if a equals b, else a"},
	{Name: "try", Also: "iferror", Args: []Arg{anything("x"), anything("default").optional()},
		Doc: "x, unless it raises an error as `int(\"abc\")` does. The result is then `default`, or null if you " +
			"give none"},
	{Name: "has", Also: "exists", Args: []Arg{anything("path")}, Doc: "whether the field exists, null or not"},
	{Name: "offset", Also: "rowoffset record_offset", Result: KindInt, Doc: numbered},
	{Name: "partition", Also: "rowpartition record_partition", Result: KindInt, Doc: numbered},
	{Name: "key", Also: "rowkey record_key", Result: KindText | KindNull,
		Doc: "the [key of the record](keys.md) as it is stored, null without one; in a join `left.key()`. " +
			"`key().id` is a field of the decoded key"},
	{Name: "decoded_key", Also: "record_decoded_key", Result: KindAny,
		Doc: "the [value of the key](keys.md#read-a-key), decoded with its schema or as JSON"},
	{Name: "record_type", Also: "message_type", Result: KindText | KindNull,
		Doc: "the full name of the record's [Protobuf message or Avro record](messages.md), null in other formats"},
	{Name: "append_time", Result: KindInt, Doc: "when the record was stored, in milliseconds since 1970"},
	{Name: "produce_time", Also: "rowtime", Result: KindInt,
		Doc: "the timestamp that a client of [Kafka's protocol](../kafka.md) gave to the record, otherwise `append_time()`"},
	{Name: "operation", Result: KindText | KindNull, Doc: ofChange},
	{Name: "change_time", Result: KindInt | KindNull, Doc: ofChange},
	{Name: "before", Result: KindObject | KindNull, Doc: ofChange},
	{Name: "header", Args: []Arg{anything(`"name"`)},
		Doc: "a [header](../http/topics.md#headers) of the record, null if it has none of that name; in a join `left.header(\"name\")`"},
}

func anything(name string) Arg { return Arg{Name: name, Kinds: KindAny} }

const numbered = "where the record is in its topic; in a join `left.offset()`"

const ofChange = "the kind of a [change from Debezium](debezium.md#streams), its time in the database, and the row before it"
