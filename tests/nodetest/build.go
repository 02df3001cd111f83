//go:build linux

package nodetest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
)

const mainPackage = "leat/cmd/leat"

// Main runs the tests of a package, and then removes the programs that were built for them. Every package that uses a
// Program calls it from its TestMain.
func Main(m *testing.M) {
	_ = os.Unsetenv("GOGC") // make test sets it for this process; the nodes that it starts run as they do for users
	code := m.Run()
	_ = os.RemoveAll(buildDir())
	os.Exit(code)
}

// buildDir returns the directory in which this process builds leat.
func buildDir() string { return filepath.Join(os.TempDir(), "leat-tests-"+strconv.Itoa(os.Getpid())) }

var releasedPath = sync.OnceValues(func() (string, error) {
	if path := os.Getenv("LEAT_BINARY"); path != "" {
		return path, nil
	}
	path := filepath.Join(buildDir(), "leat")
	return path, Build(path)
})

var testedPath = sync.OnceValues(func() (string, error) {
	if !raceDetector {
		return releasedPath()
	}
	path := filepath.Join(buildDir(), "race", "leat")
	return path, build(path, "CGO_ENABLED=1", "-race")
})

// Build compiles leat to path as it is released: without cgo, and without the race detector even if the tests have it.
func Build(path string) error { return build(path, "CGO_ENABLED=0", "-race=false") }

func build(path, cgo, race string) error {
	cmd := exec.Command("go", "build", race, "-o", path, mainPackage)
	cmd.Env = append(os.Environ(), cgo)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build leat: %w\n%s", err, out)
	}
	return nil
}
