//go:build linux

package main

import (
	"fmt"
	"time"

	"leat/client"
)

// queriesAtOnce is how many queries read one topic in the row of manyQueries.
const queriesAtOnce = 50

// manyQueries measures different queries over one topic, all at once beside one after the other.
func (e *engineBench) manyQueries() error {
	const topic = "events-shared"
	if err := e.fillEvents(e.leat, topic, 2, eventsToScan); err != nil {
		return err
	}
	all, err := alternate(e.rounds,
		contestant{"queries at once", func() (outcome, error) { return e.runQueries(topic, queriesAtOnce) }},
		contestant{"queries one after the other", func() (outcome, error) { return e.runQueries(topic, 1) }})
	if err != nil {
		return err
	}
	e.report.add(eventRow(fmt.Sprintf("%d queries on one topic at once", queriesAtOnce), all[0],
		fmt.Sprintf("%.1f of the same queries one after the other", all[0].ratio(all[1]))))
	return nil
}

// runQueries runs all queries over a topic, so many at once, and deletes them. Each event counts once for each
// query.
func (e *engineBench) runQueries(topic string, atOnce int) (out outcome, err error) {
	queries := e.leat.client.Queries()
	name := func(i int) string { return fmt.Sprint("measured-", i) }
	began, events := time.Now(), int64(0)
	for first := 0; first < queriesAtOnce; first += atOnce {
		for i := first; i < first+atOnce; i++ {
			if _, err := queries.Create(e.ctx, []byte(`{"name":"`+name(i)+`",`+nthQuery(topic, i)+"}")); err != nil {
				return out, err
			}
		}
		for i := first; i < first+atOnce; i++ {
			now, err := e.await(e.leat, name(i), func(q *client.Query) bool { return done(q, "") })
			if err != nil {
				return out, err
			}
			events += now.Rows.In
		}
	}
	took := time.Since(began)
	for i := range queriesAtOnce {
		if _, err := queries.Delete(e.ctx, name(i)); err != nil {
			return out, err
		}
	}
	return outcome{perSecond: float64(events) / took.Seconds()}, nil
}

// nthQuery is one of queriesAtOnce queries, which differ in the members that they filter, group and add up.
func nthQuery(topic string, i int) string {
	filters := [...]string{"status == 'ok' and amount > 10", "country == 'DE'", "device == 'mobile' and qty > 2",
		"amount >= 50", "status == 'fail'"}
	groups := [...]string{`"user"`, `"country"`, `"device"`, `"country","device"`, `"status"`}
	aggregates := [...]string{`"n":"count()","total":"sum(amount)"`, `"mean":"avg(qty)","most":"max(amount)"`}
	return fmt.Sprintf(`"source":{"topic":"%s","until":"end","event_time":"ts","max_out_of_orderness":"1s"},
		"filter":"%s","group_by":[%s],"window":{"tumbling":"10s"},"aggregate":{%s}`,
		topic, filters[i%5], groups[i/5%5], aggregates[i/25])
}
