package server

import (
	"testing"

	"leat/internal/fault"
)

func TestRefusalOfACopyNamesTheNode(t *testing.T) {
	admit := func(bytes int) error {
		if bytes == 0 {
			return nil
		}
		return fault.New(fault.DiskFull, "disk_full", "the disk is full")
	}
	for id, want := range map[string]string{"": "the disk is full", "b": `on node "b", the disk is full`} {
		if err := namingNode(id, admit)(0); err != nil {
			t.Errorf("node %q refuses what fits: %v", id, err)
		}
		if err := namingNode(id, admit)(1); fault.KindOf(err) != fault.DiskFull || err.Error() != want {
			t.Errorf("node %q: got %v, want %s", id, err, want)
		}
	}
}
