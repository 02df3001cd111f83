package view

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"leat/codecs"
	"leat/internal/fault"
	"leat/internal/readscope"
	"leat/log/bus"
	"leat/operators"
	"leat/queries/output"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/stored/catalogue"
)

// An edit, or a migration of a source, can change the columns of a view while its version stays the same. A subscriber
// has been promised the columns that the view had when it subscribed. So its subscription ends if one of them is gone.
// New columns do not end it.

// ExpectColumns is for a subscriber that decodes some members of the rows into the columns of a description. Only these
// columns can then end the subscription, and also by getting another type. It may only be called before Next.
func (s *Subscription) ExpectColumns(of *spec.Writer, read []codecs.Path) {
	table := sqltable.OfResults(sqltable.Query, of)
	s.columns = promisedColumns{list: []sqltable.Column{}, typed: true}
	for _, path := range read {
		if c := table.ColumnAt(path); c != nil {
			s.columns.list = append(s.columns.list, *c)
		}
	}
	for _, name := range of.Members {
		if slices.ContainsFunc(read, codecs.MemberPath(name).Equal) {
			s.columns.members = append(s.columns.members, member{name, append(codecs.AppendJSONString(nil, name), ':')})
		}
	}
}

// promisedColumns are the columns that a subscriber relies on.
type promisedColumns struct {
	list    []sqltable.Column // nil until they are needed
	typed   bool              // it also relies on their types
	members []member          // that each new row has
	checked uint64            // the last revision of the query that is known to have the columns
}

type member struct {
	name string
	text []byte // with which it begins in a row
}

// check returns an error if the revision now of a query lacks one of the columns. before is the last revision that the
// subscription has seen.
func (p *promisedColumns) check(ctx context.Context, c *catalogue.Catalogue, before, now *catalogue.Query) (err error) {
	if p.checked == now.Revision || !p.typed && before.Revision == now.Revision {
		return nil
	}
	if p.list == nil {
		if p.list, err = columnsOf(ctx, c, before); err != nil {
			return err
		}
	}
	present, err := columnsOf(ctx, c, now)
	if err != nil {
		return err
	}
	for i := 0; i < len(p.list) && present != nil; i++ {
		old := p.list[i]
		at := slices.IndexFunc(present, func(c sqltable.Column) bool { return c.Name == old.Name })
		switch {
		case at < 0:
			return errColumnGone(now.Name, old.Name)
		case p.typed && !old.Inferred && (present[at].Inferred || present[at].Type != old.Type):
			return errGone(now.Name, fmt.Sprintf("its column %q has changed its type", old.Name))
		}
	}
	p.checked = now.Revision
	return nil
}

// columnsOf returns the columns of the results of a version. They are nil if only the rows show them, or if the spec no
// longer compiles, so that no further rows will come.
func columnsOf(ctx context.Context, c *catalogue.Catalogue, q *catalogue.Query) ([]sqltable.Column, error) {
	p, err := c.Compile(readscope.WithLocalMetadata(ctx), q)
	switch {
	case err == nil:
		return sqltable.OfResults(sqltable.Query, new(p.AsWriter())).Columns, nil
	case fault.Retryable(err):
		return nil, err
	}
	return nil, nil
}

// areIn reports whether a row has all promised members.
func (p *promisedColumns) areIn(row []byte) bool {
	return !slices.ContainsFunc(p.members, func(m member) bool {
		return !bytes.Contains(row, m.text) && membersOf(row)[m.name] == nil
	})
}

// confirmTime limits the wait of confirmColumns.
const confirmTime = 15 * time.Second

// confirmColumns is called for a row that lacks a promised member. Either the row is older than the edit that added the
// member, which is then null, or an edit of which this node has not heard yet has removed it.
func (s *Subscription) confirmColumns(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(readscope.Without(ctx), confirmTime)
	defer cancel()
	config := &s.views.config
	if err := config.Topics.Barrier(ctx, bus.MetaShard); err != nil {
		return err
	}
	q, err := config.Catalogue.Readable(s.query.Name)
	if err != nil {
		return err
	}
	return s.columns.check(ctx, config.Catalogue, s.query, q)
}

// checkResumedColumns returns an error if the last row that the subscriber got has a column that is gone.
func (s *Subscription) checkResumedColumns(ctx context.Context, l *logs) error {
	if s.at.offset <= l.results.First {
		return nil
	}
	present, err := s.presentMembers(ctx)
	if present == nil {
		return err
	}
	var gone error
	_, err = l.scan(ctx, s.at.offset-1, s.at.offset, func(r record) bool {
		for name := range membersOf(output.Readable(r.row)) {
			if !slices.Contains(present, name) && (name != operators.WithdrawnMember || !r.withdraws()) {
				gone = errColumnGone(s.query.Name, name)
			}
		}
		return false
	})
	if gone != nil || fault.KindOf(err) == fault.OutOfRange { // Next finds out whether the trim matters
		return gone
	}
	return err
}

// presentMembers returns the members that new rows have; nil if only the rows show them.
func (s *Subscription) presentMembers(ctx context.Context) (members []string, _ error) {
	if named := s.query.Parsed.Rows.Members; named != nil {
		return named, nil
	}
	columns, err := columnsOf(ctx, s.views.config.Catalogue, s.query) // whole rows have those of their table
	for _, c := range columns {
		members = append(members, c.Name)
	}
	return members, err
}

func membersOf(row []byte) (members map[string]json.RawMessage) {
	_ = json.Unmarshal(row, &members) // a row that is not an object has none
	return members
}

func errColumnGone(query, column string) error {
	return errGone(query, fmt.Sprintf("it no longer has the column %q", column))
}
