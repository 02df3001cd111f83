package sample

import (
	"fmt"

	"leat/log"
	"leat/queries/sink/records"
	"leat/queries/spec"
)

// NoticeGUIDs warns if one of the records has the header in which Confluent's clients can name a schema. Its value is
// the byte 1, a GUID of 16 bytes, and for Protobuf a message index.
func NoticeGUIDs(name string, sampled []log.Record) spec.Warnings {
	for i := range sampled {
		for _, header := range []string{records.ValueSchemaHeader, records.KeySchemaHeader} {
			if v, _ := sampled[i].Headers.Get([]byte(header)); len(v) > 16 && v[0] == 1 {
				return spec.Warnings{fmt.Sprintf("a record of topic %q names its schema by the GUID %x-%x-%x-%x-%x in the "+
					"header %s; GUIDs are not supported, so it is read like a record without a schema id: let the producer "+
					`put the id before the data, or state the "schema" and the "message" of such values`,
					name, v[1:5], v[5:7], v[7:9], v[9:11], v[11:17], header)}
			}
		}
	}
	return nil
}
