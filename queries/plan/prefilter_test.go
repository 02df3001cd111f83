package plan

import (
	"strings"
	"testing"

	"leat/codecs/formats"
	"leat/codecs/formatstest"
)

func TestPrefilterDefersColumns(t *testing.T) {
	t.Parallel()
	registry := formatstest.New()
	registry.Put("flights-value", "AVRO", `{"type":"record","name":"Flight","fields":[{"name":"origin","type":"string"},
		{"name":"delay","type":"int"},{"name":"legs","type":{"type":"array","items":"long"}},
		{"name":"seats","type":{"type":"map","values":"long"}}]}`)
	names := Names{Topics: specTopics{}, Formats: formats.New(registry)}
	const both = `"select":{"l":"legs","s":"seats"}`
	for _, c := range []struct{ source, rest, want string }{
		{``, `"filter":"delay > 15"`, `""`},
		{``, `"filter":"delay > 15 or origin in [\"a\", \"b\"]",` + both, `"legs" "seats"`},
		{``, `"filter":"has(legs)",` + both, `"seats"`},
		{`,"event_time":"len(legs)"`, `"filter":"delay > 15",` + both, `"seats"`},
		{``, `"filter":"delay > 15","select":{"o":"origin"}`, ``},
		{``, `"filter":"origin matches \"a+\"",` + both, ``},
		{``, `"filter":"offset() > 15",` + both, ``},
		{`,"format":"json"`, `"filter":"delay > 15",` + both, ``},
		{``, both, ``},
	} {
		spec := `{"name":"q","source":{"topic":"flights"` + c.source + "}," + c.rest + "}"
		p, _, problems := names.Compile(t.Context(), []byte(spec))
		if p == nil {
			t.Fatalf("%s: %v", spec, problems)
		}
		var got []string
		if s := &p.Sources[0]; s.prefilter != nil {
			for _, column := range s.prefilter.deferred {
				got = append(got, `"`+s.Paths[column].String()+`"`)
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s defers %s, want %s", spec, got, c.want)
		}
	}
}
