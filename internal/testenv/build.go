package testenv

import (
	"fmt"
	"os"
	"os/exec"
)

// Build compiles leat to path as it is released: without cgo, and without the race detector even if the tests have it.
func Build(path string) error {
	build := exec.Command("go", "build", "-o", path, "leat/cmd/leat")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build leat: %w\n%s", err, out)
	}
	return nil
}
