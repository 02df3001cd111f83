package commands

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"
)

func TestQueryRunKeepsDetails(t *testing.T) {
	t.Parallel()
	const micros = 1_700_000_000_123_456
	const schema = `{"type":"record","name":"R","fields":[{"name":"At","type":{"type":"long","logicalType":"timestamp-micros"}},
		{"name":"X","type":"double"}]}`
	record := binary.LittleEndian.AppendUint64(binary.AppendVarint(nil, micros), math.Float64bits(math.Inf(-1)))
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	for name, text := range map[string]string{
		"q.json": fmt.Sprintf(`{"source":{"topic":"t","schema":%q}}`, schema), "t.txt": base64.StdEncoding.EncodeToString(record),
		"q.sql": "SELECT * FROM t",
	} {
		if err := os.WriteFile(at(name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	run := func(query, from, to string, flags ...string) []byte {
		args := append([]string{"query", "run", at(query), "--input", "t=" + at(from), "--to", at(to)}, flags...)
		got := leat(t, "", nil, args...)
		content, err := os.ReadFile(at(to))
		if err != nil {
			t.Fatal(err, got.err)
		}
		return content
	}
	run("q.json", "t.txt", "spec.avro", "--encoding", "b64", "--keep-types")
	run("q.sql", "spec.avro", "sql.avro", "--keep-types")
	for query, from := range map[string]string{"q.sql": "sql.avro", "q.json": "t.txt"} {
		var flags []string
		if strings.HasSuffix(from, ".txt") {
			flags = []string{"--encoding", "b64"}
		}
		content := run(query, from, query+".parquet", flags...)
		rows := make([]parquet.Row, 1)
		n, err := parquet.NewReader(bytes.NewReader(content)).ReadRows(rows)
		if n != 1 || rows[0][0].Int64() != micros || !math.IsInf(rows[0][1].Double(), -1) {
			t.Errorf("%s: %v, %v", query, rows, err)
		}
	}
}
