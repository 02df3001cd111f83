package postgres

import (
	"fmt"
	"strings"
	"testing"

	"leat/connectors/sources/postgres/introspect"
	"leat/log/bus"
	"leat/queries/source/store"
)

func TestNewNames(t *testing.T) {
	t.Parallel()
	var stored store.Table
	for _, c := range []struct {
		oid           uint32
		columns, want string // the position of a name is its number, and - is a dropped column
	}{
		{1, "id a b", "map[]"}, {1, "id x b", "map[a:x]"}, {1, "id x b", "map[a:x]"}, {1, "id y b", "map[a:y x:y]"},
		{1, "id y - c", "map[a:y x:y]"}, {1, "id a - c", "map[x:a y:a]"}, {1, "id - - d", "map[c:d]"}, {2, "id - - e", "map[]"},
	} {
		now, columns := shape{OID: c.oid}, []store.Column{}
		for i, name := range strings.Fields(c.columns) {
			if name != "-" {
				columns = append(columns, store.Column{Name: name})
				now.Columns = append(now.Columns, introspect.Column{Column: store.Column{Name: name}, Number: int16(i + 1)})
			}
		}
		stored = store.Table{Columns: columns, NewNames: newNames(stored, now), Detail: bus.EncodeDoc(detail{Shape: now})}
		if got := fmt.Sprint(stored.NewNames); got != c.want {
			t.Errorf("with the columns %s: %s, want %s", c.columns, got, c.want)
		}
	}
}
