package membership

import (
	"errors"
	"slices"
	"testing"

	"leat/cluster/internal/durable"
	"leat/log/crashfs"
)

// Once the identity has the new host name, no later start would adapt the files of dragonboat again.
func TestNewHostnameSurvivesPowerCut(t *testing.T) {
	t.Parallel()
	disk := crashfs.New(1)
	s := &Settings{Dir: "/data", FS: disk}
	err := errors.Join(durable.MkdirAll(disk, "/data/nodehost/elsewhere"),
		durable.WriteFile(disk, "/data/nodehost/dragonboat.ds", nil),
		Identity{Format: singleFormat, Hostname: "elsewhere"}.Save(s))
	if err != nil {
		t.Fatal(err)
	}
	id, _, err := Load(s)
	if err != nil {
		t.Fatal(err)
	}
	for range 20 {
		if names, err := disk.Crash().List("/data/nodehost"); !slices.Equal(names, []string{id.Hostname}) {
			t.Fatalf("a power cut leaves %v, %v", names, err)
		}
	}
}
