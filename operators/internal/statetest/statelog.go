package statetest

import (
	"fmt"
	"slices"
	"strings"

	"leat/log"
)

// RestoreStateLog restarts the operator with records that release 0.3 has written to the state log. Each has the key
// without the node, a space, and the value, both in hexadecimal. The test fails unless the restored state is
// encoded as the same records again.
func (r *Rig[O]) RestoreStateLog(records ...string) {
	r.t.Helper()
	var block log.Block
	for _, text := range records {
		var key, value []byte
		_, err := fmt.Sscanf(text, "%x %x", &key, &value)
		r.check(err)
		block.Add(append([]byte{operatorNumber}, key...), value)
	}
	r.InStateLog, r.migrated, r.chunks = true, false, []log.Block{block}
	r.Restart(false)
	var written []string
	for _, chunk := range r.Commit(true) {
		cursor := chunk.Records(0, 0)
		for record, ok := cursor.Next(); ok; record, ok = cursor.Next() {
			written = append(written, fmt.Sprintf("%x %x", record.Key[1:], record.Value))
		}
	}
	if !slices.Equal(written, records) {
		r.t.Fatalf("the state of release 0.3 is written as\n%s", strings.Join(written, "\n"))
	}
}

// Migrate moves the keyed state to its own log, and restarts the operator with that state on disk.
func (r *Rig[O]) Migrate() {
	r.t.Helper()
	r.InStateLog = false
	r.Commit(false)
	r.Restart(true)
}
