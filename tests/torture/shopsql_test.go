package torture

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"testing"
)

// shopDeclarations has the tables and views that only Leat has. wanted is a stream with the ID of each customer, so a
// query that reads it cannot be rebuilt. For probes, see checkAsOf.
const shopDeclarations = `
CREATE TABLE wanted (wanted int);
INSERT INTO wanted SELECT generate_series(0, 19);
CREATE TABLE probes (probe int, wanted int, at timestamptz) WITH (event_time = 'at', max_out_of_orderness = '0s');
CREATE VIEW spending AS SELECT customer, sum(amount) AS total FROM shop.orders GROUP BY customer`

// shopSQLViews returns a view in SQL of each kind that has the rows of the same statement in Postgres.
func shopSQLViews() []*shopQuery {
	inLeat := strings.NewReplacer("{customers}", "shop.customers", "{city}", "city", "{amount}", "amount",
		" orders", " shop.orders", " clock", " shop.clock", " sales", " shop.sales", " history", " shop.history")
	inPostgres := strings.NewReplacer("'basic'", "enum_first(NULL::tier)", "FROM wanted", "FROM generate_series(0, 19) wanted",
		" spending", " (SELECT customer, sum({amount}) AS total FROM orders GROUP BY customer) spending",
		" sql_people", " (SELECT id, name, tier, (SELECT max(step) FROM clock) AS step FROM {customers}) sql_people")
	view := func(name, sinkKey, statement string) *shopQuery {
		q := &shopQuery{
			name: name, spec: `"sql":` + strconv.Quote(inLeat.Replace(statement)), sql: inPostgres.Replace(statement),
			hasSink: sinkKey != "",
		}
		if q.hasSink {
			q.spec += fmt.Sprintf(`,"sink":{"postgres":"shop","table":%q,"key":%q}`, name, sinkKey)
		}
		return q
	}
	return []*shopQuery{
		view("sql_people", "", `SELECT id, name, tier, (SELECT max(step) FROM clock) AS step FROM {customers}`),
		view("sql_reader", "id", `SELECT id, name, step FROM sql_people WHERE tier = 'basic'`),
		view("sql_labels", "id", `SELECT id, CASE WHEN tier IN ('basic') THEN 1 ELSE 0 END AS is_basic FROM {customers}`),
		view("sql_stream", "name", `SELECT name, max({city}) AS city, count(*) AS n, sum(fee) AS fees
			FROM wanted JOIN {customers} c ON c.id = wanted LEFT JOIN orders ON customer = wanted GROUP BY name`),
		view("sql_view", "id", `SELECT id, total FROM {customers} JOIN spending ON customer = id`),
		view("sql_subqueries", "", `SELECT id, (SELECT max({amount}) FROM orders WHERE customer = c.id) AS most
			FROM {customers} c WHERE NOT EXISTS (SELECT FROM sales s WHERE s.id = c.id)`),
		view("sql_union", "", `SELECT {amount} AS n FROM orders UNION SELECT amount FROM history`),
		view("sql_ranks", "", `SELECT customer, rank() OVER (ORDER BY sum({amount})) AS place FROM orders
			GROUP BY customer ORDER BY customer LIMIT 5`),
	}
}

// asOfSpec has, for each ID, the customer at the time of the last probe.
const asOfSpec = `{"name":"sql_as_of","tables":{"shop.customers":{"max_out_of_orderness":"0s"}},"sql":[
	"SELECT DISTINCT ON (wanted) wanted, probe, name, city, tier",
	"FROM probes LEFT JOIN as_of(shop.customers, probes.at) c ON c.id = wanted",
	"WHERE probe > 0 ORDER BY wanted, probe DESC"]}`

// checkAsOf checks that new rows of a stream are joined with the present customers. The source has caught up.
func (w *migrating) checkAsOf(t *testing.T) {
	t.Helper()
	w.probes++
	w.client.must(t, http.MethodPost, "/sql", nil,
		fmt.Sprintf("INSERT INTO probes SELECT %d, generate_series(0, 19), now() + '1 ms'", w.probes))
	want, err := canonicalRows(w.run(t, "SELECT "+asJSON(w.shop.resolve(fmt.Sprintf(
		`SELECT wanted, %d AS probe, name, {city} AS city, tier
		FROM generate_series(0, 19) wanted LEFT JOIN {customers} ON id = wanted`, w.probes))))[0][0])
	if err != nil {
		t.Fatal(err)
	}
	patiently(t, "the as_of join has the last probe", func() error {
		// These move the watermarks, and change no result.
		w.client.must(t, http.MethodPost, "/sql", nil, "INSERT INTO probes VALUES (0, 0, now() + '1 ms')")
		w.run(t, w.shop.resolve(`INSERT INTO {customers} (id, tier) VALUES (-1, enum_first(NULL::tier));
			DELETE FROM {customers} WHERE id = -1`))
		var page struct{ Rows json.RawMessage }
		a := w.client.must(t, http.MethodGet, "/queries/sql_as_of/view", url.Values{"limit": {"1000"}}, "")
		if err := a.read(&page); err != nil {
			return err
		}
		got, err := canonicalRows(page.Rows)
		if strings.Count(got, fmt.Sprintf(`"probe":%d,`, w.probes)) < 20 {
			return fmt.Errorf("%s", w.client.call(t.Context(), http.MethodGet, "/queries/sql_as_of", nil, "").body)
		}
		if got != want {
			t.Fatalf("the as_of join has\n%s\nwant\n%s", got, want)
		}
		return err
	})
}
