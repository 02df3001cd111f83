package querycmd

import (
	"encoding/json"
	"strings"
	"testing"

	"leat/cmd/internal/output"
)

func TestDroppedRowsNameTheirStage(t *testing.T) {
	t.Parallel()
	for _, draw := range []func([]json.RawMessage) (*output.Table, error){lateTable, deadLetterTable} {
		for row, want := range map[string]bool{`{"topic":"a","stage":"days"}`: true, `{"topic":"a"}`: false} {
			table, err := draw([]json.RawMessage{[]byte(`{}`), []byte(row)})
			if err != nil {
				t.Fatal(err)
			}
			var out strings.Builder
			if err := table.Write(&out); err != nil {
				t.Fatal(err)
			}
			if text := out.String(); strings.Contains(text, "STAGE") != want || strings.Contains(text, "days") != want {
				t.Errorf("%s:\n%s", row, text)
			}
		}
	}
}
