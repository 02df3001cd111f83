package queries

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/queries/querytest"
)

const (
	oldMessage = `int32 id = 1; P p = 2; message P { int32 x = 1; map<string, int32> m = 2; `
	newMessage = oldMessage + `string y = 3; E e = 4; optional int32 o = 5; enum E { NONE = 0; SOME = 1; } `
)

// TestMessagesAreComparedByValue: the first four records have equal messages, in two versions and several encodings.
func TestMessagesAreComparedByValue(t *testing.T) {
	t.Parallel()
	const in, sql, byID = `"source":{"topic":"in"},`, `"sql":"SELECT `, `{"topic":"in","table":{"key":"id"}}`
	const counted, groups = `"aggregate":{"n":"count()"}`, `{"n":1} {"n":1} {"n":4}`
	cases := [][2]string{
		{in + `"group_by":["p"],"select":{"n":"n"},` + counted, groups},
		{in + `"aggregate":{"n":"count_distinct(p)"}`, `{"n":3}`},
		{`"source":{"topic":"in","table":{"key":"p"}},` + counted, `{"n":3}`},
		{`"join":{"left":` + byID + `,"right":` + byID + `,"on":[["p","p"]]},` + counted, `{"n":18}`},
		{`"join":{"left":` + byID + `,"right":` + byID + `,"on":[["p.x","p.x"]]},"filter":"left.p != right.p",` + counted,
			`{"n":18}`},
		{sql + `count(*) AS n FROM \"in\" GROUP BY p"`, groups},
		{sql + `count(DISTINCT p) AS n FROM \"in\""`, `{"n":3}`},
		{sql + `count(*) AS n FROM t a JOIN t b ON a.p = b.p","tables":{"t":{"topic":"in"}},"max_state_bytes":1000000`,
			`{"n":18}`},
	}
	for _, pinsNew := range []bool{false, true} {
		inVirtualTime(t, fmt.Sprint("the query has the new version: ", pinsNew), func(t *testing.T) {
			s := newPassScene(t, codecs.FormatProtobuf, protoOf(oldMessage+"}"))
			const a, b = "\x12\x05\x0a\x01a\x10\x01", "\x12\x05\x0a\x01b\x10\x02" // entries of m
			record := func(version, id byte, p string) string {
				return string([]byte{0, 0, 0, 0, version, 0, 0x08, id, 0x12, byte(len(p))}) + p
			}
			if pinsNew {
				s.register("in", protoOf(newMessage+"}"))
			}
			for i, c := range cases {
				if strings.Contains(c[0], `"aggregate"`) || strings.Contains(c[0], `FROM \"`) {
					c[0] += `,"max_state_bytes":1000000`
				}
				s.create(named(fmt.Sprint("q", i), c[0]))
			}
			if !pinsNew {
				s.register("in", protoOf(newMessage+"}"))
			}
			querytest.Append(t, s.bus, 0, record(1, 1, "\x08\x07"+a+b), record(1, 2, b+a+"\x08\x07"),
				record(2, 3, "\x08\x07"+a+b), record(2, 4, "\x1a\x00\x20\x00\x08\x07"+b+a),
				record(2, 5, "\x08\x07"+a+b+"\x20\x01"), record(2, 6, "\x08\x07"+a+b+"\x28\x00"))
			s.send()
			for i, c := range cases {
				querytest.WantRows(t, c[0], slices.Sorted(slices.Values(s.tableOf(fmt.Sprint("q", i)))), strings.Fields(c[1])...)
			}
		})
	}
}

// TestJoinOfUnlikeMessages follows the advice for two topics that have different versions of a message.
func TestJoinOfUnlikeMessages(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "", func(t *testing.T) {
		s := newPassScene(t, codecs.FormatProtobuf, protoOf(oldMessage+"}"))
		s.register("other", protoOf(newMessage+"}"))
		s.fill("other", "\x00\x00\x00\x00\x02\x00\x08\x01\x12\x02\x08\x07")
		s.send(`{"id":2,"p":{"x":7}}`)
		const join = `"join":{"left":{"topic":"in","table":{"key":"id"}},"right":{"topic":"other","table":{"key":"id"}},` +
			`"on":[["%[1]s","%[1]s"]]},"aggregate":{"n":"count()"}`
		_, err := s.Changes.Validate(t.Context(), []byte(named("q", fmt.Sprintf(join, "p"))))
		if !strings.Contains(fmt.Sprint(err), "compare their fields") {
			t.Errorf("a join of whole messages gives %v", err)
		}
		s.wantResultsOfEach([][2]string{{fmt.Sprintf(join, "p.x"), `{"n":1}`}})
	})
}
