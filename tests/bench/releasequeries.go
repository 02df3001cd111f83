//go:build linux

package main

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
)

// stateShare is the divisor for the data and the memory of the trials with state on disk. Their rows are measured once,
// but a trial runs in each round.
const stateShare = 4

// queriesBesideRelease compares the queries that besideRelease leaves out.
func (b *bench) queriesBesideRelease() error {
	bound, alone := (*engineBench).startBound, (*engineBench).startAlone
	var all []trial
	for _, q := range stagedQuestions() {
		in := input{topic: "staged", partitions: 1, events: stagedEvents}
		all = append(all, queryTrial("two stages: "+q.what, q.inStages(), "", in).on(bound))
	}
	for _, q := range kindsOfQuery() {
		read := slices.DeleteFunc(coreInputs(), func(in input) bool { return !strings.Contains(q.spec, in.topic) })
		all = append(all, queryTrial("all cores: "+q.what, q.spec, "", read...).on(alone))
	}
	ordered, shuffled := ordersInputs()
	all = append(all, ordersTrial("join of Avro with Protobuf", ordered).on(bound),
		ordersTrial("join of Avro with Protobuf, out of order", shuffled).on(bound),
		trial{"query that copies all records to Parquet files", "events/s", (*engineBench).prepareFiles},
		trial{"SELECT by key from a view", "req/s", (*engineBench).prepareLookups}.on(alone),
		trial{"small queries over single records", "records/s", (*engineBench).prepareTill}.on(alone),
		trial{"join of tables with state of 4 times its limit", "events/s", (*engineBench).prepareShop})
	for _, c := range spillCases() {
		all = append(all, spillTrial(c))
	}
	return b.compareEach(all...)
}

func ordersTrial(what string, in ordersInput) trial {
	return trial{what, "events/s", func(e *engineBench) (func() (outcome, error), error) {
		orders, payments := newOrders(e.scaled(ordersToJoin))
		return func() (outcome, error) { return e.runQuery(e.leat, in.query(), "") },
			e.fillOrders(e.leat, in, orders, payments)
	}}
}

func (e *engineBench) prepareFiles() (func() (outcome, error), error) {
	node, err := e.startWithFiles()
	if err != nil {
		return nil, err
	}
	e.leat, e.ends = node, append(e.ends, node.kill)
	return func() (outcome, error) { return e.toFiles(node) }, e.fillOnce(input{"events", 1, eventsToScan, false})
}

func (e *engineBench) prepareLookups() (func() (outcome, error), error) {
	if err := e.fillOnce(input{"events", 1, eventsToScan, false}); err != nil {
		return nil, err
	}
	_, sql, err := e.lookups(e.leat, e.scaled(eventsToScan))
	return sql.do, err
}

// prepareTill has longer rounds than other trials, because views are written only every five seconds.
func (e *engineBench) prepareTill() (func() (outcome, error), error) {
	round := e.run * 10 / 3
	s, err := e.openTill(e.leat, round)
	return timed("leat", int(round.Seconds()*salesPerSecond), func() error {
		_, err := s.send()
		return err
	}).do, err
}

// prepareShop gives both sides the same orders, although they may report different sizes of the state.
func (e *engineBench) prepareShop() (func() (outcome, error), error) {
	const ordersOfCustomer = 20
	size := max(int64(e.scaled(largeState))/stateShare, stateOfCustomerChunk)
	n, err := e.startShop("on-disk", size)
	e.ends = append(e.ends, n.kill)
	if err == nil {
		_, err = n.fill(0)
	}
	if err == nil {
		err = n.reset(size / 4)
	}
	for chunk := 0; chunk < ordersOfCustomer*len(n.customers)/chunkRows && err == nil; chunk++ {
		err = n.putOrders(chunk)
	}
	return func() (outcome, error) {
		out, err := (&engineBench{leat: n.node}).metered(timed("leat", int(n.sent), n.build).do)()
		return out, errors.Join(err, n.reset(size/4))
	}, err
}

func spillTrial(c spillCase) trial {
	const leastLimit = 1 << 20 // that a node accepts
	c.records, c.limit = c.records/stateShare, c.limit/stateShare
	return trial{"state on disk: " + c.what, "events/s", func(e *engineBench) (func() (outcome, error), error) {
		dir := filepath.Join(e.data, "spill")
		return func() (outcome, error) {
			r, err := e.runToSpill(&c, dir, int64(max(e.scaled(c.limit), leastLimit)))
			took := r.took.Seconds()
			return outcome{perSecond: float64(r.end.Rows.In) / took, busyCores: r.cpu.Seconds() / took}, err
		}, e.fillForSpill(&c, dir, "", false)
	}}
}
