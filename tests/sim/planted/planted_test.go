// Package planted has bugs that the simulation has to find, as patches. The script run tries each of them.
package planted

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"leat/internal/testenv"
)

const root = "../../.."

var foundBy = regexp.MustCompile(`(?m)^Found by: (\S+) (Test\w+)`)

// TestPatches checks that each patch still applies, and names tests that exist.
func TestPatches(t *testing.T) {
	patches, _ := filepath.Glob("*.patch")
	if len(patches) == 0 {
		t.Fatal("there are no patches")
	}
	for _, name := range patches {
		patch := readFile(t, name)
		apply := exec.CommandContext(t.Context(), testenv.Tool(t, "git"), "-C", root, "apply", "--check")
		apply.Stdin = strings.NewReader(patch)
		if output, err := apply.CombinedOutput(); err != nil {
			t.Errorf("%s no longer applies; plant its bug in the new code: %v\n%s", name, err, output)
		}
		tests := foundBy.FindAllStringSubmatch(patch, -1)
		if len(tests) == 0 {
			t.Errorf("%s has no line that matches %s", name, foundBy)
		}
		for _, test := range tests {
			if !hasTest(t, test[1], test[2]) {
				t.Errorf("%s: %s has no %s", name, test[1], test[2])
			}
		}
	}
}

func hasTest(t *testing.T, pkg, test string) bool {
	files, _ := filepath.Glob(filepath.Join(root, pkg, "*_test.go"))
	for _, file := range files {
		if strings.Contains(readFile(t, file), "\nfunc "+test+"(") {
			return true
		}
	}
	return false
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
