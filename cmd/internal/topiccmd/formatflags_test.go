package topiccmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestProtoImports: a .proto file is read with what it imports from beside and below it,
// never from elsewhere unless a folder is named.
func TestProtoImports(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"shop/order.proto":      `syntax = "proto3"; package shop; import "money.proto"; import "parts/item.proto"; import "google/type/date.proto"; message Order { Money total = 1; parts.Item item = 2; google.type.Date on = 3; }`,
		"shop/money.proto":      "\ufeff" + `syntax = "proto3"; package shop;` + "\r\n" + `message Money { int64 cents = 1; }`,
		"shop/parts/item.proto": `syntax = "proto3"; package shop.parts; import "shop/parts/size.proto"; message Item { Size size = 1; }`,
		"shop/parts/size.proto": `syntax = "proto3"; package shop.parts; message Size { int32 cm = 1; }`,
		"shop/above.proto":      `syntax = "proto3"; import "../other/far.proto"; message M { Far far = 1; }`,
		"shop/elsewhere.proto":  `syntax = "proto3"; import "far.proto"; message M { Far far = 1; }`,
		"shop/linked.proto":     `syntax = "proto3"; import "link.proto"; message M { Far far = 1; }`,
		"shop/broken.proto":     `syntax = "proto3"; import "bad.proto"; message M {}`,
		"shop/bad.proto":        `syntax = "proto3"; message {`,
		"other/far.proto":       `syntax = "proto3"; message Far { int32 km = 1; }`,
	} {
		path := filepath.Join(dir, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("../other/far.proto", filepath.Join(dir, "shop/link.proto")); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ file, row, want string }{
		{"order.proto", `{"total":{"cents":5},"item":{"size":{"cm":7}},"on":{"year":2024}}`, ""},
		{"above.proto", `{}`, `the import "../other/far.proto" is neither in the folder`},
		{"elsewhere.proto", `{}`, `the import "far.proto" is neither in the folder`},
		{"elsewhere.proto other", `{"far":{"km":3}}`, ""},
		{"linked.proto", `{}`, `the import "link.proto": `},
		{"broken.proto", `{}`, `bad.proto:1:28: syntax error`},
	} {
		name, folder, _ := strings.Cut(c.file, " ")
		f := formatFlags{schema: filepath.Join(dir, "shop", name)}
		if folder != "" {
			f.folders = filepath.Join(dir, folder)
		}
		format, err := f.read()
		if c.want != "" {
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s: %v, want %s", c.file, err, c.want)
			}
			continue
		}
		if err != nil {
			t.Errorf("%s: %v", c.file, err)
			continue
		}
		record, err := format.AppendRecord(nil, []byte(c.row))
		if row, reason := format.Row(record); err != nil || !strings.Contains(string(row), c.row[1:12]) {
			t.Errorf("%s: %s, %s, %v", c.file, row, reason, err)
		}
	}
}
