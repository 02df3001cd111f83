package main

import (
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// TestUnitAllowsFolders checks that the sandbox of the service lets a node use the folders of --tier-to, --backup-to
// and --files, and that other programs can read the files of sinks.
func TestUnitAllowsFolders(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../deploy/debian/leat.service")
	if err != nil {
		t.Fatal(err)
	}
	unit := map[string]string{}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		unit[name] = value
	}
	if got := unit["ProtectSystem"]; got != "full" {
		t.Errorf("ProtectSystem is %q, and only full protects the system but leaves /mnt and /srv writable", got)
	}
	for _, name := range []string{"PrivateTmp", "DynamicUser", "ReadOnlyPaths", "InaccessiblePaths", "TemporaryFileSystem"} {
		if unit[name] != "" {
			t.Errorf("%s hides folders, or discards what is written to them", name)
		}
	}
	if !slices.Contains(strings.Fields(unit["After"]), "remote-fs.target") {
		t.Error("the node may start before a shared folder is mounted")
	}
	mask, err := strconv.ParseUint(unit["UMask"], 8, 32)
	if mode := fs.FileMode(0o666 &^ mask); err != nil || mode != 0o640 {
		t.Errorf("the files of sinks get the mode %s, want them readable for the group alone: %v", mode, err)
	}
}
