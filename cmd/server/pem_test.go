package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"leat/internal/usertext"
)

// TestJoinedPEM: a chain keeps all of its certificates, however people have joined and saved them.
func TestJoinedPEM(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	files, err := IssueCertificates(dir, []ClusterNode{{ID: "a", Host: "a.example"}}, time.Now())
	if err == nil {
		err = WriteNewFiles(dir, files)
	}
	if err != nil {
		t.Fatal(err)
	}
	read := func(name string) string {
		text, err := usertext.ReadPEM(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	own, ca, key := read("node-a.crt"), read("ca.crt"), read("node-a.key")
	for name, text := range map[string]string{
		"no line end":       strings.TrimSpace(own) + ca,
		"byte-order marks":  "\ufeff" + own + "\ufeff" + ca,
		"half in UTF-16":    own + "\xff\xfe" + strings.Join(strings.Split(ca, ""), "\x00") + "\x00",
		"CR":                strings.ReplaceAll(own+ca, "\n", "\r"),
		"indented":          strings.ReplaceAll("\n"+own+ca, "\n", "\n    "),
		"on one line":       strings.ReplaceAll(own+ca, "\n", " "),
		"escaped line ends": `"` + strings.ReplaceAll(own+ca, "\n", `\n`) + `"`,
		"a Latin-1 comment": own + "# M\xfcller's CA\n" + ca,
		"the CA first":      ca + own,
		"with the key":      strings.TrimSpace(key) + own + ca,
	} {
		if err := os.WriteFile(filepath.Join(dir, "chain.pem"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		pair, err := usertext.ParseKeyPair([]byte(read("chain.pem")), []byte(key))
		if err != nil || len(pair.Certificate) != 2 || pair.Leaf.IsCA {
			t.Errorf("%s: %d certificates, %v", name, len(pair.Certificate), err)
		}
	}
}
