package queries

import (
	"fmt"
	"strings"
	"testing"

	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/connectors"
	"leat/queries/engine"
	"leat/queries/plan"
	"leat/queries/querytest"
)

// TestMoneyIsExact: Avro decimals keep all their digits in sums, products, group keys and sink schemas.
func TestMoneyIsExact(t *testing.T) {
	t.Parallel()
	const schema = `{"type":"record","name":"In","fields":[{"name":"t","type":"long"},` +
		`{"name":"price","type":{"type":"bytes","logicalType":"decimal","precision":12,"scale":2}}]}`
	registry := formatstest.New()
	registry.Put("in-value", "AVRO", schema)
	var records []string
	for i, price := range []string{"0.10", "0.1", "0.10", "9999999999.99"} {
		records = append(records, querytest.Avro(t, 1, schema, fmt.Sprintf(`{"t":%d,"price":%s}`, i, price)))
	}
	b := querytest.Bus(t, records)
	names := plan.Names{Topics: b, Formats: formats.New(registry), SinkKinds: connectors.SinkKinds()}
	spec := `{"name":"q","source":{"topic":"in","event_time":"t","until":"end"},"group_by":["price"],"window":{"tumbling":"1h"},` +
		`"aggregate":{"s":"sum(price)","a":"avg(price)","top":"max(price)"},"having":"price != 0.2",` +
		`"select":{"price":"price","thrice":"price * 3","s":"s","a":"a","tax":"round(s * 0.19, 2)","top":"top"},"sink":{"topic":"out.d","format":"avro"}}`
	plan, _, problems := names.Compile(t.Context(), []byte(spec))
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	got := runPlan(t, b, plan, engine.Options{})
	querytest.WantRows(t, "results", got.Results,
		`{"price":0.1,"thrice":0.3,"s":0.30,"a":0.10,"tax":0.06,"top":0.10}`,
		`{"price":9999999999.99,"thrice":29999999999.97,"s":9999999999.99,"a":9999999999.99,"tax":1900000000.00,"top":9999999999.99}`)
	generatedSchema, problems := generatedSchema(t, names, registry, spec)
	for _, field := range []string{`"price"`, `"s"`, `"tax"`, `"top"`} {
		_, typ, _ := strings.Cut(generatedSchema, `{"name":`+field)
		if typ, _, _ = strings.Cut(typ, `"default"`); !strings.Contains(typ, `"logicalType":"decimal"`) || !strings.Contains(typ, `"scale":2`) {
			t.Errorf("%s is %s, %v", field, typ, problems)
		}
	}
}

// TestNestedDecimals: Avro decimals in arrays, objects and maps stay decimals through every step.
func TestNestedDecimals(t *testing.T) {
	t.Parallel()
	const price = `{"type":"bytes","logicalType":"decimal","precision":30,"scale":2}`
	const schema = `{"type":"record","name":"In","fields":[{"name":"t","type":"long"},
		{"name":"lines","type":{"type":"array","items":{"type":"record","name":"Line","fields":[
			{"name":"qty","type":"int"},{"name":"weight","type":"double"},{"name":"price","type":` + price + `}]}}},
		{"name":"fees","type":{"type":"map","values":["null",` + price + `]}}]}`
	records := []string{querytest.Avro(t, 1, schema, `{"t":1,"fees":{"a":0.10,"b":null},"lines":[
		{"qty":1,"weight":0.1,"price":0.10},{"qty":1,"weight":0.2,"price":0.20},{"qty":3,"weight":0,"price":100000000000000000.01}]}`)}
	for _, c := range []struct{ rest, want, typ string }{
		{`"select":{"x":"sum(lines, .qty * .price)"}`, `{"x":300000000000000000.33}`, "decimal"},
		{`"select":{"x":"sum(map(lines, .price))"}`, `{"x":100000000000000000.31}`, "decimal"},
		{`"select":{"x":"lines[-1].price * 3"}`, `{"x":300000000000000000.03}`, "decimal"},
		{`"select":{"x":"map(lines, .price * 2)"}`, `{"x":[0.20,0.40,200000000000000000.02]}`, "decimal"},
		{`"select":{"x":"lines[0:2]"}`, `{"x":[{"qty":1,"weight":0.1,"price":0.10},{"qty":1,"weight":0.2,"price":0.20}]}`, "decimal"},
		{`"select":{"x":"sum(lines[0:2], .weight)"}`, `{"x":0.30000000000000004}`, "double"},
		{`"select":{"x":"fees.a + 0.2"}`, `{"x":0.30}`, "decimal"},
		{`"unnest":{"path":"lines","as":"line"},"aggregate":{"x":"sum(line.qty * line.price)"},"ttl":"1h","select":{"x":"x"}`,
			`{"x":300000000000000000.33}`, "decimal"},
		{`"unnest":{"path":"lines","as":"line"},"aggregate":{"all":"collect(line)"},"ttl":"1h","select":{"x":"sum(all, .price)"}`,
			`{"x":100000000000000000.31}`, "decimal"},
		{`"unnest":{"path":"lines","as":"line"},"aggregate":{"top":"top_k(line.price, 1)","p":"percentile(line.price, 0)"},"ttl":"1h",
			"select":{"x":"top[0].value * 3","p":"p * 3"}`, `{"x":0.3,"p":0.3}`, "decimal"},
		{`"unnest":{"path":"lines","as":"line"},"aggregate":{"top":"top_k(line, 1)"},"ttl":"1h","select":{"x":"top[0].value.price * 3"}`,
			`{"x":0.3}`, "decimal"},
		{`"group_by":["lines","fees"],"aggregate":{"n":"count()"},"ttl":"1h","select":{"x":"sum(lines[0:2], .price)","fee":"fees.a * 3","w":"sum(lines[0:2], .weight)"}`,
			`{"x":0.3,"fee":0.3,"w":0.30000000000000004}`, "decimal"},
	} {
		spec := `{"name":"q","source":{"topic":"in","event_time":"t","until":"end"},` + c.rest + `,"sink":{"topic":"out.d","format":"avro"}}`
		registry := formatstest.New()
		registry.Put("in-value", "AVRO", schema)
		b := querytest.Bus(t, records)
		names := plan.Names{Topics: b, Formats: formats.New(registry), SinkKinds: connectors.SinkKinds()}
		plan, _, problems := names.Compile(t.Context(), []byte(spec))
		if len(problems) > 0 {
			t.Errorf("%s: %v", c.rest, problems)
			continue
		}
		got := runPlan(t, b, plan, engine.Options{})
		if len(got.DeadLetters) > 0 {
			t.Errorf("%s: %s", c.rest, got.DeadLetters)
		}
		querytest.WantRows(t, c.rest, got.Results, c.want)
		if generatedSchema, problems := generatedSchema(t, names, registry, spec); !strings.Contains(generatedSchema, `"`+c.typ+`"`) {
			t.Errorf("%s has the schema %s, %v", c.rest, generatedSchema, problems)
		}
	}
}
