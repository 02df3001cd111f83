package sweep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"leat/internal/fault"
	"leat/queries/plan"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// Seeds chooses the tables of next that start with the rows in the state of q: those that would lose records if they
// read the log. It also returns, by source, why the other such tables cannot. p is the plan of next, and old that of q,
// or p if q no longer has one.
func (l Losses) Seeds(
	ctx context.Context, q, next *catalogue.Query, old, p *plan.Plan,
) (seeds plan.Seeds, obstacles map[int]error) {
	saved, _, err := checkpoint.Load(l.Docs, q.Shard, q.ID)
	if err != nil {
		return nil, nil // OfHandover reports it
	}
	obstacles = map[int]error{}
	for number := range p.Sources {
		source := &p.Sources[number]
		if source.Writer != nil || p.TableID(number) == "" {
			continue
		}
		for from, read := range q.Parsed.Topics() {
			if read.Topic != source.Topic || from >= len(saved.Sources) || seeds.Has(number) {
				continue
			}
			if loss := l.ofReplay(*source, next.Handover, saved.Sources[from]); loss.Text == "" || loss.Err != nil {
				continue
			}
			if s, err := l.seedOf(ctx, table{q, old, from}, table{next, p, number}, &saved); err != nil {
				obstacles[number] = cmp.Or(obstacles[number], err)
			} else {
				seeds = append(seeds, s)
			}
		}
	}
	return seeds, obstacles
}

// table is a source of a version.
type table struct {
	*catalogue.Query
	plan   *plan.Plan
	source int
}

// seedOf returns the Seed with which next gets the rows of old, whose checkpoint is saved. The error is a clause about
// these rows.
func (l Losses) seedOf(ctx context.Context, old, next table, saved *checkpoint.Checkpoint) (s plan.Seed, err error) {
	was, is := old.Parsed.Topics()[old.source], next.Parsed.Topics()[next.source]
	switch source := &next.plan.Sources[next.source]; {
	case old.plan == next.plan && !readAlike(old.Query, next.Query):
		return s, errors.New("cannot be identified, because its spec is no longer valid")
	case old.plan.TableID(old.source) == "":
		return s, errors.New("are not those of a table")
	case !plan.HaveSameTableKey(was, is):
		return s, errors.New("have another key")
	case slices.Contains(next.Handover.OwnStart, source.Topic):
		return s, errors.New(`stem from another "start"`)
	case source.Cuts && (next.Handover.NewTables || saved.HasRound() && saved.SavedEpoch().HoldsChanges()):
		return s, errors.New("do not show a state of the present tables")
	case !next.plan.DecodesLike(next.source, old.plan, old.source),
		old.HasRawValues(was) && source.ReadsConvertedValues(ctx, l.Topics),
		old.HadOtherProduceTime(old.plan.Sources[old.source]):
		return s, errors.New("have been decoded in another way")
	case old.HasRoundedKey(&old.plan.Sources[old.source]):
		return s, errors.New("have rounded numbers or times in their keys")
	}
	if s, err = old.StoredTable(old.plan, old.source); err == nil {
		s.Source = next.source
		_, err = next.plan.CellsOf(s)
	}
	return s, err
}

// readAlike reports whether the plan of next describes the sources of q too.
func readAlike(q, next *catalogue.Query) bool {
	if q.ID == next.ID {
		return true
	}
	old, own := q.Parsed.Topics(), next.Parsed.Topics()
	for i := range min(len(old), len(own)) {
		a, b := old[i], own[i]
		if a.Topic != b.Topic || a.Format != b.Format || a.Message != b.Message || a.Envelope != b.Envelope ||
			!reflect.DeepEqual(a.Lines, b.Lines) {
			return false
		}
	}
	sameTables := q.SQL == nil && next.SQL == nil ||
		q.SQL != nil && next.SQL != nil && reflect.DeepEqual(q.SQL.Tables, next.SQL.Tables)
	return len(old) == len(own) && q.StatefulNodes != nil && sameTables
}

// withObstacle adds to a loss why the stored rows cannot make up for it. obstacle may be nil.
func withObstacle(loss Loss, obstacle error) Loss {
	if loss.Text != "" && obstacle != nil {
		loss.Text += fmt.Sprintf(", and the rows that the query has stored %v", obstacle)
	}
	return loss
}

// SeedsOfReader returns the Seeds of r, whose plan is p, for a handover that follows that of a query which it reads.
func (l Losses) SeedsOfReader(ctx context.Context, r *catalogue.Query, p *plan.Plan) plan.Seeds {
	v := r.Version
	v.Handover = &catalogue.Handover{Halt: true}
	seeds, _ := l.Seeds(ctx, r, r.WithVersion(v, catalogue.Building), p, p)
	return seeds
}

// ofReader is Losses.of for r, which depends on a query with the handover h.
func (l Losses) ofReader(
	ctx context.Context, r *catalogue.Query, h *catalogue.Handover, rerun []string,
) (records Loss, repeats string) {
	records, repeats = l.of(r, r, "", rerun)
	if !h.Includes(r.Name) {
		return records, repeats
	}
	if records.Text != "" && h.SeedsReaders {
		if p, err := l.Catalogue.Compile(ctx, r); err == nil {
			records, _ = l.of(r, r, "", rerun, l.SeedsOfReader(ctx, r, p)...)
		} else if fault.Retryable(err) {
			records = Uncertain(err)
		}
	}
	return records, ""
}
