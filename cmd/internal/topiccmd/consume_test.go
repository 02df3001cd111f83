package topiccmd

import (
	"strings"
	"testing"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/output"
	"leat/codecs/formats"
)

// TestConsumeDeletedKeys checks that a tombstone is printed as a null row, not as a decoding error.
func TestConsumeDeletedKeys(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	p := recordPrinter{Session: &cli.Session{Shell: cli.Shell{Out: &out}, Format: output.FormatJSON}, rows: formats.JSONCodec()}
	for _, r := range []client.Record{{Offset: 3, Key: []byte("JFK")}, {Offset: 4, Value: []byte("x")}} {
		if err := p.printRow(&r); err != nil {
			t.Fatal(err)
		}
	}
	want := `{"offset":3,"partition":0,"key":"JFK","row":null}
{"offset":4,"partition":0,"error":"not a JSON object","value_b64":"eA=="}
`
	if out.String() != want {
		t.Errorf("got %s", out.String())
	}
}
