package decoded

import (
	"testing"

	"leat/log/bus"
)

type document string

func (d document) Doc(uint64, string) (bus.Doc, error) {
	return bus.Doc{Value: []byte(d), Version: uint64(len(d))}, nil
}

func TestOnlyChangesAreDecoded(t *testing.T) {
	var cache Cache[int]
	calls := 0
	for _, c := range []struct {
		text         document
		value, calls int
	}{{"1", 1, 1}, {"1", 1, 1}, {"2", 2, 2}, {"", 0, 2}, {"x", 0, 3}, {"x", 0, 4}} {
		value, err := cache.Load(c.text, 1, "key", func(doc bus.Doc) (int, error) {
			calls++
			return bus.DecodeDoc[int](doc)
		})
		if value != c.value || calls != c.calls || (err != nil) != (c.text == "x") {
			t.Errorf("%+v: got %d, %v after %d calls", c, value, err, calls)
		}
	}
}
