package commands

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// packages packs the program as deploy/dist.sh does, and returns the checksums of the packages.
func packages(t *testing.T, mask, out string) string {
	t.Helper()
	build := t.TempDir()
	for _, file := range []string{"amd64/leat", "arm64/leat", "libraries.txt"} {
		program := fmt.Sprintf("#!/bin/sh\n[ \"$1\" != --version ] || exec echo leat v1.2.0-rc.1\nexec '%s' \"$@\"\n", nodetest.Tested.MustPath(t))
		if err := os.MkdirAll(filepath.Dir(filepath.Join(build, file)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(build, file), []byte(program), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.Command("sh", "-c", `umask "$1" && exec "$2" "$3" "$4"`, "-", mask, filepath.Join(deploy, "package.sh"), build, out)
	cmd.Env = append(os.Environ(), "SOURCE_DATE_EPOCH=1700000000")
	var errs strings.Builder
	cmd.Stderr = &errs
	sums, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v\n%s", err, errs.String())
	}
	return string(sums)
}

// TestPackages checks that packages are reproducible across times, directories and umasks, and that the Debian package
// has the files that its unit and scripts need.
func TestPackages(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Tool(t, "dpkg-deb")
	testenv.Tool(t, "xz")
	out := t.TempDir()
	first, second := packages(t, "022", out), packages(t, "077", t.TempDir())
	if first != second || strings.Count(first, "\n") != 5 {
		t.Errorf("packed twice:\n%s\n%s", first, second)
	}
	file := filepath.Join(out, "leat_1.2.0-rc.1_amd64.deb")
	if version, err := exec.Command("dpkg-deb", "--field", file, "Version").CombinedOutput(); string(version) != "1.2.0~rc.1\n" {
		t.Errorf("the version is %s, %v", version, err)
	}
	content, err := exec.Command("dpkg-deb", "--contents", file).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, content)
	}
	for _, file := range []string{"usr/bin/leat", "usr/lib/systemd/system/leat.service", "etc/leat/leat.yaml", "usr/share/man/man1/leat-serve.1.gz"} {
		if !strings.Contains(string(content), " ./"+file+"\n") {
			t.Errorf("the package lacks %s:\n%s", file, content)
		}
	}
	if lines := strings.Count(string(content), "\n"); strings.Count(string(content), " root/root ") != lines {
		t.Errorf("not all files belong to root:\n%s", content)
	}
}

// TestImageHasCACertificates: the image, which begins empty, has the certificates of public CAs where crypto/x509 finds them.
func TestImageHasCACertificates(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(filepath.Join(deploy, "Dockerfile"))
	if err != nil {
		t.Fatal(err)
	}
	_, image, _ := strings.Cut(string(text), "\nFROM scratch\n")
	if !strings.Contains(image, "\nCOPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/\n") {
		t.Error("an HTTPS webhook would trust no receiver")
	}
}
