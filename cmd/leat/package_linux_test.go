package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"leat/cmd/server"
	"leat/internal/testenv"
	"leat/tests/nodetest"

	"go.yaml.in/yaml/v3"
)

// packages packs this program as deploy/dist.sh does with the released one, and returns the sums
// of what came out.
func packages(t *testing.T, mask, out string) string {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	build := t.TempDir()
	for _, file := range []string{"amd64/leat", "arm64/leat", "libraries.txt"} {
		program := fmt.Sprintf("#!/bin/sh\n[ \"$1\" != --version ] || exec echo leat v1.2.0-rc.1\n%s=1 exec '%s' \"$@\"\n", nodetest.ExecVariable, self)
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

// TestPackages: what is packed at another time, in another place and under another mask has the
// same bytes, and the Debian package has what its unit and its scripts need.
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

// manifest is what the test reads of the Kubernetes manifests.
type manifest struct {
	Kind     string
	Metadata struct{ Name, Namespace string }
	Spec     struct {
		Replicas    int
		ServiceName string `yaml:"serviceName"`
		Template    struct {
			Spec struct {
				Containers []struct {
					Env []struct{ Name, Value string }
				}
			}
		}
	}
}

// TestKubernetesManifests: the node knows each variable, and each pod is in the list of nodes
// under the name that Kubernetes gives it.
func TestKubernetesManifests(t *testing.T) {
	t.Parallel()
	file, err := os.Open(filepath.Join(deploy, "kubernetes.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	known := configKeys(newRoot(&session{shell: osShell()}))
	documents := yaml.NewDecoder(file)
	for {
		var m manifest
		if err := documents.Decode(&m); err != nil {
			t.Fatalf("there is no stateful set: %v", err)
		}
		if m.Kind != "StatefulSet" {
			continue
		}
		var want, got []string
		for i := range m.Spec.Replicas {
			pod := fmt.Sprintf("%s-%d", m.Metadata.Name, i)
			want = append(want, fmt.Sprintf("%s %s.%s.%s.svc.cluster.local", pod, pod, m.Spec.ServiceName, m.Metadata.Namespace))
		}
		for _, variable := range m.Spec.Template.Spec.Containers[0].Env {
			if !slices.Contains(known, strings.ToLower(strings.TrimPrefix(variable.Name, "LEAT_"))) {
				t.Errorf("%s is no setting", variable.Name)
			}
			if variable.Name != "LEAT_NODES" {
				continue
			}
			nodes, err := server.ParseNodes(variable.Value)
			if err != nil {
				t.Fatal(err)
			}
			for _, node := range nodes {
				got = append(got, node.ID+" "+node.Host)
			}
		}
		if len(want) != 3 || !slices.Equal(got, want) {
			t.Errorf("the nodes are %q, the pods %q", got, want)
		}
		return
	}
}

// TestImageHasAuthorities: the image, which begins empty, has the certificates of public CAs where crypto/x509 finds them.
func TestImageHasAuthorities(t *testing.T) {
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
