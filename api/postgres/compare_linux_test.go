package postgres

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"leat/internal/testenv"
)

// TestAgainstPostgres sends the same messages to Postgres and to Leat, and compares all that they answer except the
// words of errors and notices.
func TestAgainstPostgres(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	pg, n := testenv.StartPostgres(t, "timezone=UTC", "fsync=off"), start(t, "")
	origin := regexp.MustCompile(`"TableOID":\d+,"TableAttributeNumber":\d+,`)
	var differences []string
	for _, c := range append(conversations(), binaryValues(connect(t, pg.Address))) {
		got, want := answers(t, n.url(""), c.messages), answers(t, pg.Address, c.messages)
		for _, text := range c.onlyLeat {
			if !strings.Contains(got, text) || strings.Contains(want, text) {
				t.Errorf("%s: only Leat should answer %s\nLeat:\n%sPostgres:\n%s", c.title, text, got, want)
			}
		}
		if c.onlyLeat != nil {
			differences = append(differences, c.title)
			continue
		}
		own, other := strings.Split(origin.ReplaceAllString(got, ""), "\n\n"), strings.Split(origin.ReplaceAllString(want, ""), "\n\n")
		for i := range min(len(own), len(other)) {
			if own[i] != other[i] {
				t.Errorf("%s, answer %d\nLeat:\n%s\nPostgres:\n%s", c.title, i+1, own[i], other[i])
			}
		}
	}
	_, section, _ := strings.Cut(string(must(os.ReadFile("../../docs/sql/protocol.md"))), "## Differences from Postgres")
	var listed []string
	for _, row := range regexp.MustCompile(`(?m)^\| \*\*(.+?)\*\* \|`).FindAllStringSubmatch(section, -1) {
		listed = append(listed, row[1])
	}
	if !slices.Equal(listed, differences) {
		t.Errorf("the manual lists the differences %q, the test has %q", listed, differences)
	}
}

// answers returns a line for each message of a server, and an empty one after ReadyForQuery.
func answers(t *testing.T, url string, messages []byte) string {
	c := connect(t, url)
	must(c.Conn().Write(slices.Concat(messages, frame('X', ""))))
	var text strings.Builder
	for {
		message, err := c.Frontend().Receive()
		if err != nil {
			return text.String()
		}
		switch m := message.(type) {
		case *pgproto3.ErrorResponse:
			fmt.Fprintln(&text, m.Severity, m.Code, "at", m.Position)
			if m.Code == "23505" {
				fmt.Fprintln(&text, m.Message, m.Detail, m.SchemaName, m.TableName, m.ConstraintName)
			}
		case *pgproto3.NoticeResponse:
			fmt.Fprintln(&text, m.Severity, m.Code)
		case *pgproto3.DataRow:
			for _, value := range m.Values {
				fmt.Fprintf(&text, "%q%s ", value, map[bool]string{true: "null"}[value == nil])
			}
			text.WriteString("row\n")
		case *pgproto3.ReadyForQuery:
			fmt.Fprintf(&text, "ready %c\n\n", m.TxStatus)
		default:
			fmt.Fprintf(&text, "%s\n", must(json.Marshal(m)))
		}
	}
}

// binaryValues sends values of every type as text and in Postgres's binary form, and asks for them in both.
func binaryValues(pg client) conversation {
	c := conversation{title: "binary values"}
	for _, list := range []string{
		"bool|t|f", "int2|-32768", "int4|-1", "int8|9223372036854775807", "float4|0.1|NaN|-0", "float8|1e300|-Infinity|NaN",
		"numeric|0|0.00|-1.50|10000|12345.678901|0.00000001|1e40|NaN", "text|ä|", "varchar|a", "bpchar|a ", `bytea|\x00ff|`,
		"date|1999-12-31|0044-03-15 BC|infinity|-infinity", "time|24:00|01:02:03.000004", "timetz|12:00-03:30",
		"timestamp|1969-12-31 23:59:59.5|294276-12-31|-infinity", "timestamptz|2026-01-05 09:00+01|infinity",
		"interval|-1 year 2 days -00:00:00.5", "uuid|a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", `jsonb|{"a": [1.0, null]}|""`,
		"oid|4294967295", "name|a", `"char"|r`, "int4[]|{}|{{1,2},{NULL,4}}", `text[]|{"","NULL",NULL}`, "numeric[]|{1.50}",
		`bytea[]|{"\\x01"}`, "timestamptz[]|{2026-01-05}", `jsonb[]|{1,"[2]"}`, "float8[]|{NaN,1}",
	} {
		values := strings.Split(list, "|")
		query := fmt.Sprintf("SELECT $1::%s AS a, $1 AS b", values[0])
		for _, text := range values[1:] {
			r := pg.ExecParams(pg.t.Context(), query, [][]byte{[]byte(text)}, nil, nil, []int16{1}).Read()
			c.messages = append(c.messages, encode("P ||"+query, "D S", "B ||0 1|"+text, "E |0",
				fmt.Sprintf("B ||0 1|0x%x", must(r.Rows, r.Err)[0][0]), "E |0", "S")...)
		}
	}
	return c
}
