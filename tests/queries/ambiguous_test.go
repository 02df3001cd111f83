package queries

import (
	"strings"
	"testing"

	"leat/codecs"
	"leat/queries/querytest"
)

// TestHyphenatedFieldNames: the last records show when host-name probably means a field, and not a subtraction.
func TestHyphenatedFieldNames(t *testing.T) {
	t.Parallel()
	m := previewManager(querytest.Bus(t, []string{`{"host-name":"web","host":5,"name":3,"a":{"x-y":1},"Date Time":"x","items":[{"sku":1}]}`}))
	for text, want := range map[string]string{
		`host-name`:            `refused: host-name is a difference in an expression, but the records of topic "in" have a field of that name: to read it, write ["host-name"]`,
		`a.x-y > 1`:            `to read it, write a["x-y"]`,
		"`host-name`":          `is a string in an expression`,
		`'host-name' == 'web'`: `is a string in an expression`,
		`host - name`:          "",
		`host-other`:           "",
		`["host-name"]`:        "",
		`Date Time`:            "",
		`Date Tme`:             `have no field ["Date Tme"]; did you mean ["Date Time"]?`,
		`HOST`:                 `have no field HOST; did you mean host?`,
		`dateTime`:             `did you mean ["Date Time"]?`,
		`record.name`:          `did you mean name?`,
		`name.length > 2`:      `did you mean len(name)?`,
		`host == 5 and b`:      "",
		`name == Ada`:          `for a text, write 'Ada'`,
		`price * amount`:       `none of the fields that the query reads; they have ["Date Time"], a, host, ["host-name"], items, name`,
		`any(items, sku == 1)`: `have no field sku; did you mean .sku, for the elements of items?`,
		`sum(items, .sku)`:     "",
	} {
		spec := `{"name":"q","source":{"topic":"in"},"select":{"x":` + string(codecs.AppendJSONString(nil, text)) + `}}`
		warnings, err := m.Changes.Validate(t.Context(), []byte(spec))
		if err != nil {
			warnings = []string{"refused: " + err.Error()}
		}
		if want == "" && len(warnings) > 0 || want != "" && (len(warnings) != 1 || !strings.Contains(warnings[0], want)) {
			t.Errorf("%s: %q, %v; want %s", text, warnings, err, want)
		}
	}
}

// TestMistakenUnits covers numbers and times that are valid, but whose author probably meant another unit.
func TestMistakenUnits(t *testing.T) {
	t.Parallel()
	m := previewManager(querytest.Bus(t, []string{
		`{"s":1709647620,"ms":1709647620000,"us":1709647620000000,"at":"2024-03-05T14:07:00.5Z","bytes/s":5,"app.k8s.io/name":"web","x":1,"code":"500","none":null}`,
	}))
	const hour = `"window":{"tumbling":"1h"},"aggregate":`
	for rest, want := range map[string]string{
		hour + `{"p":"percentile(x, 0.95)"}`:                     `refused: percentile takes a percentage`,
		hour + `[{"fn":"percentile","field":"x","p":0.999}]`:     `write 99.9 for`,
		hour + `{"p":"percentile(x, 95)","q":"percentile(x,1)"}`: "",
		hour + `{"n":"count(x > 5)"}`:                            `refused: count(x > 5) would also count`,
		hour + `{"n":"count(x)"}`:                                "",

		`"window":{"tumbling":60},"aggregate":{"n":"count()"}`:     `"tumbling": 60 is in milliseconds; seconds are written "60s"`,
		`"ttl":86400,"aggregate":{"n":"count()"},"emit":"changes"`: `"ttl": 86400 is in milliseconds`,
		`"window":{"session":1500},"aggregate":{"n":"count()"}`:    "",

		`"select":{"d":"date(s)"}`:                                 `refused: date(s) reads milliseconds since 1970, but s seems to be seconds in the records of topic "in"; int(s) * 1000 converts`,
		`"filter":"HOUR(us) > 5"`:                                  `refused: hour(us) reads milliseconds since 1970, but us seems to be microseconds`,
		`"select":{"d":"date(ms) + string(s)"}`:                    "",
		`"filter":"at > '2024-03-05 14:00:00'"`:                    "",
		`"filter":"at > '2024/03/05 14:00:00'"`:                    `compares texts, and topic "in" has times like "2024-03-05T14:07:00.5Z"`,
		`"filter":"at >= '2024-03-05T14:00:00+01:00'"`:             "",
		`"filter":"at >= '2024-03-05T14:00:00Z'"`:                  "",
		`"filter":"at >= '2024-03-05'"`:                            "",
		`"filter":[{"field":"at","op":"eq","value":"2024-03-05"}]`: `compare date(at)`,
		`"filter":"code == 500"`: `refused: code == 500 compares with int, but code is string in the sampled records of topic "in"; ` +
			`write the number in quotes, or compare float(code)`,
		`"filter":"x != '1' or at == 'b'"`:                  `x != "1" compares with string, but x is int`,
		`"filter":"code in [500, 404.5]"`:                   `compares with number, but code is string`,
		`"filter":"code > 400"`:                             `compare float(code)`,
		`"filter":[{"field":"code","op":"eq","value":500}]`: `compare float(code)`,
		`"filter":"code in [500, '500'] and x > 0.5 and none == 1 and x != nil and x in [nil] and code == '1'"`: "",
		`"select":{"r":"bytes/s"}`:         `bytes/s is a quotient in an expression`,
		`"select":{"r":"app.k8s.io/name"}`: `to read it, write app.k8s["io/name"]`,
	} {
		warnings, err := m.Changes.Validate(t.Context(), []byte(`{"name":"q","source":{"topic":"in","until":"end"},`+rest+`}`))
		if err != nil {
			warnings = []string{"refused: " + err.Error()}
		}
		if want == "" && len(warnings) > 0 || want != "" && (len(warnings) != 1 || !strings.Contains(warnings[0], want)) {
			t.Errorf("%s: %q, %v; want %s", rest, warnings, err, want)
		}
	}
}
