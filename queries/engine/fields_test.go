package engine

import (
	"testing"

	"leat/queries/querytest"
)

// TestFieldsOfAggregates: fields below the value of an aggregate are read in every step after the groups.
func TestFieldsOfAggregates(t *testing.T) {
	t.Parallel()
	rows := []string{
		`{"t":1,"k":"a","home":{"city":"Ulm","rooms":[2,3]}}`, `{"t":2,"k":"a","home":{"city":"Bonn","rooms":[4]}}`,
		`{"t":3,"k":"b","home":{"city":"Rome"}}`, `{"t":4,"k":"b","home":{"city":"Rome","rooms":[1,9]}}`, `{"t":5,"k":"c","home":null}`,
	}
	source := `{"name":"q","source":{"topic":"in","event_time":"t","until":"end"},"group_by":["k"],"window":{"tumbling":"1h"},
		"aggregate":{"a":"last(home)","t":"top_k(home.city, 2)"},`
	for _, c := range []struct {
		spec string
		want []string
	}{
		{source + `"having":"a.city != nil","select":{"k":"k","city":"a.city","first":"t[0].value","n":"t[0].count","rooms":"len(a.rooms)","r":"a.rooms[0]","has":"has(a.rooms[1])"}}`,
			[]string{`{"k":"a","city":"Bonn","first":"Bonn","n":1,"rooms":1,"r":4,"has":false}`, `{"k":"b","city":"Rome","first":"Rome","n":2,"rooms":2,"r":1,"has":true}`}},
		{source + `"having":[{"field":"a.city","op":"eq","value":"Rome"}],"select":{"up":"upper(a.city)"}}`, []string{`{"up":"ROME"}`}},
		{source + `"select":{"k":"k","home":"a"},"top":{"by":"-home.rooms[0]","n":1}}`, []string{`{"k":"a","home":{"city":"Bonn","rooms":[4]}}`}},
	} {
		b := querytest.Bus(t, rows)
		got, err := RunTrial(t.Context(), trialConfig(b, querytest.Plan(t, b, c.spec), Options{}), nil)
		if err != nil {
			t.Fatal(err)
		}
		querytest.WantRows(t, c.spec, got.Results, c.want...)
	}
}

// TestZonesOfSides: text without a zone in a joined row has the zone of its side.
func TestZonesOfSides(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ spec, want string }{
		{`"select":{"l":"epoch_ms(left.at)","r":"epoch_ms(right.at)","h":"hour(left.at)","d":"date_trunc(\"day\", left.at)"}}`,
			`{"l":1357038000000,"r":1357041600000,"h":12,"d":1356994800000}`},
		{`"window":{"tumbling":"1h"},"aggregate":{"l":"last(left.at)","r":"last(right.at)"},"select":{"l":"epoch_ms(l)","r":"epoch_ms(r)"}}`,
			`{"l":1357038000000,"r":1357041600000}`},
	} {
		b := querytest.Bus(t, []string{`{"t":1,"at":"2013-01-01T12:00:00"}`})
		spec := `{"name":"q","join":{"on":[["t","t"]],"window":{"tumbling":"1h"},
			"left":{"topic":"in","event_time":"t","until":"end","time_zone":"Europe/Berlin"},
			"right":{"topic":"in","event_time":"t","until":"end","time_zone":"UTC"}},` + c.spec
		got, err := RunTrial(t.Context(), trialConfig(b, querytest.Plan(t, b, spec), Options{}), nil)
		if err != nil {
			t.Fatal(err)
		}
		querytest.WantRows(t, c.spec, got.Results, c.want)
	}
}
