package engine

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/dataflow"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/activity"
	"leat/queries/engine/checkpoint"
	"leat/queries/plan"
	tablestore "leat/queries/source/store"
	"leat/queries/spec"
)

// The topics of a source show a state that its database had only at the offsets of a cut, see bus.Cut. So the readers
// of its tables stop at the cut that the job has taken, and the job emits only while all of them are there. The results
// of a query that does so have cuts too: see Frontier.
//
// A table that is being copied is read as far as it has records, because any cut that it joins will include these.
//
// Compaction may remove a record before the job's cut because a newer cut has another record of its key. The offsets of
// these topics have no other gaps. So a cut does not count if a reader has passed a gap since it was taken.
//
// Invariants:
//
//  1. A reader does not pass the end of a whole table in the cut that the job has taken. Only take moves that limit.
//  2. The cuts count as reached only if each table is whole, fits the plan, and has been read exactly to its end there,
//     without a gap.
//  3. The clock of a cut is used only while that cut is reached.

// cutCheck is the longest time that a job waits for a document with a cut to change. It may have moved to another shard
// in the meantime.
const cutCheck = time.Second

// cuts are the sources and queries whose cuts a job follows. A nil *cuts has none.
type cuts struct {
	topics  Topics
	docs    Documents
	origins []*cutOrigin
}

// cutOrigin is a source or a query, with the cut that the job has taken from it.
type cutOrigin struct {
	source  string       // "" for a query
	writer  *spec.Writer // nil for a source
	members []cutMember

	shard, version uint64 // of the document with the cut; version is 0 if there is none
	cut            bus.Cut
	wait           activity.CutWait // why the cut is not whole; zero if it is
	unsure         bool             // the description of a table was not that of the cut, so both have to be read again
}

// cutMember is a reader that follows cuts. A topic may have several.
type cutMember struct {
	*partitionReader
	number  int // in sources.readers
	topicID uint64
	table   describedTable
}

// newCuts returns the cuts of the readers that have been made from a checkpoint. They read nothing until a cut has been
// taken.
func newCuts(topics Topics, docs Documents, readers []*partitionReader, from *checkpoint.Checkpoint) *cuts {
	c := &cuts{topics: topics, docs: docs}
	for number, r := range readers {
		if r.source.Cuts && r.partition == 0 { // such topics have one partition
			o := c.originOf(r.source)
			r.limit = r.next
			o.members = append(o.members, cutMember{partitionReader: r, number: number, topicID: from.Sources[r.input].TopicID})
		}
	}
	return c
}

// originOf returns the origin of a source of the plan, and adds it if it is new.
func (c *cuts) originOf(from *plan.Source) *cutOrigin {
	source := ""
	if from.Writer == nil {
		source = (&bus.Topic{Name: from.Topic, Owned: true}).Source()
	}
	for _, o := range c.origins {
		if o.source == source && (source != "" || o.writer.ID == from.Writer.ID) {
			return o
		}
	}
	c.origins = append(c.origins, &cutOrigin{source: source, writer: from.Writer})
	return c.origins[len(c.origins)-1]
}

// take lets the readers go on to the newest cuts, and stores their limits in ends.
func (c *cuts) take(ends []log.Offset) error {
	if c == nil {
		return nil
	}
	for _, o := range c.origins {
		if err := c.load(o); err != nil {
			return err
		}
		for _, m := range o.members {
			at := o.cut.Topics[m.topicID]
			m.limit, m.gap = at.End, false
			if !at.Whole && o.version > 0 {
				m.limit = m.end // the partition had these records before the cut was loaded
			}
			if m.table.held {
				m.limit = m.next
			}
			ends[m.number] = m.limit
			if m.finished() {
				ends[m.number] = m.next
			}
		}
	}
	return nil
}

// document returns the document with the newest cut of an origin, and its shard.
func (c *cuts) document(o *cutOrigin) (doc bus.Doc, shard uint64, err error) {
	first, key := o.members[0], bus.CutKey(o.source)
	if o.writer != nil {
		key = checkpoint.Key(o.writer.ID)
	}
	p, err := c.topics.Partition(first.topic, 0)
	if err == nil {
		doc, err = c.docs.Doc(p.Shard, key)
	}
	if err != nil {
		return doc, 0, fmt.Errorf("find the last whole transaction in %s: %w", first, err)
	}
	return doc, p.Shard, nil
}

// load reads the newest cut of an origin.
func (c *cuts) load(o *cutOrigin) error {
	doc, shard, err := c.document(o)
	if err != nil || doc.Version == o.version && shard == o.shard && doc.Version > 0 && !o.unsure {
		return err
	}
	if shard != o.shard {
		o.forgetTables()
	}
	o.shard, o.version, o.cut, o.wait = shard, doc.Version, bus.Cut{}, activity.CutWait{}
	switch {
	case doc.Version == 0:
	case o.writer != nil:
		var saved checkpoint.Checkpoint
		saved, err = bus.DecodeDoc[checkpoint.Checkpoint](doc)
		o.cut = saved.Frontier().Cut(o.members[0].topicID)
	default:
		o.cut, err = bus.DecodeDoc[bus.Cut](doc)
	}
	if err != nil || o.writer != nil {
		return err
	}
	o.leaveOutPendingColumns()
	if err := c.findWait(o); err != nil {
		return err
	}
	return c.checkTables(o)
}

// findWait sets o.wait to a table that is not whole. It prefers one that has stopped, which needs help.
func (c *cuts) findWait(o *cutOrigin) error {
	for _, m := range o.members {
		if m.finished() || o.cut.Topics[m.topicID].Whole {
			continue
		}
		table, _, err := tablestore.LoadTable(c.docs, o.shard, bus.Topic{ID: m.topicID, Name: m.topic, Owned: true})
		if err != nil {
			return fmt.Errorf("read the state of the table of %s: %w", m, err)
		}
		pending := strings.Join(o.cut.Topics[m.topicID].PendingColumns, ", ")
		if table.State != tablestore.Stopped && pending == "" { // also if it is just joining the cut
			table.State = tablestore.Copying
		}
		if o.wait.Source == "" || table.State == tablestore.Stopped && o.wait.State != tablestore.Stopped {
			o.wait = activity.CutWait{
				Source: o.source, Topic: m.topic, Table: table.Name, State: table.State, Reason: table.Reason,
				PendingColumns: pending,
			}
		}
	}
	return nil
}

// areReached reports whether the readers have read exactly the records of whole cuts.
func (c *cuts) areReached() bool {
	if c == nil {
		return true
	}
	for _, o := range c.origins {
		if slices.ContainsFunc(o.members, func(m cutMember) bool { return !o.hasReached(m) }) {
			return false
		}
	}
	return true
}

func (o *cutOrigin) hasReached(m cutMember) bool {
	at := o.cut.Topics[m.topicID]
	return m.finished() || at.Whole && !m.table.held && m.next == at.End && !m.gap && m.again == 0
}

// endBounded is called when the cuts have been reached. The sources with "until": "end" end there.
func (c *cuts) endBounded() {
	if c == nil {
		return
	}
	for _, o := range c.origins {
		for _, m := range o.members {
			if m.source.UntilEnd && m.stop < 0 {
				m.stop = m.next
				m.releaseChunk()
			}
		}
	}
}

// waitsForCut reports whether only a change of the document can let a reader go on, because the records after its
// limit are there already.
func (o *cutOrigin) waitsForCut(m cutMember) bool {
	return m.next >= m.limit && m.end > m.next && (o.version == 0 || m.table.held || o.cut.Topics[m.topicID].Whole)
}

// holdsBack reports whether a reader waits for a cut.
func (c *cuts) holdsBack(r *partitionReader) bool {
	return slices.ContainsFunc(c.origins, func(o *cutOrigin) bool {
		return slices.ContainsFunc(o.members, func(m cutMember) bool { return m.partitionReader == r && o.waitsForCut(m) })
	})
}

// changes returns channels of which one is closed when there may be a newer cut that no new record announces. There are
// none while all partitions end at whole cuts, so that the documents of other queries do not wake an idle one. outdated
// is true if there is a newer cut already.
func (c *cuts) changes() (list []<-chan struct{}, outdated bool, err error) {
	for _, o := range c.origins {
		if !slices.ContainsFunc(o.members, func(m cutMember) bool {
			return !m.finished() && (!o.hasReached(m) || m.end > m.next)
		}) {
			continue
		}
		list = append(list, c.docs.DocsChanged(o.shard))
		if doc, shard, err := c.document(o); err != nil || doc.Version != o.version || shard != o.shard {
			return nil, true, err
		}
	}
	return list, false, nil
}

// wait returns what the job waits for.
func (c *cuts) wait() (partial activity.CutWait) {
	if c == nil {
		return partial
	}
	for _, o := range c.origins {
		if o.wait.Source != "" {
			return o.wait
		}
		for _, m := range o.members {
			if o.source != "" && !m.finished() && (m.next > m.limit || o.waitsForCut(m)) {
				partial = activity.CutWait{Source: o.source, Topic: m.topic, State: tablestore.Following, End: m.limit}
			}
		}
	}
	return partial
}

// clockOf returns the clock of the cut that a source of the plan has reached, 0 if it has not or follows none.
func (c *cuts) clockOf(from *plan.Source) (ms int64) {
	if c == nil || !from.Cuts {
		return 0
	}
	o := c.originOf(from)
	if slices.ContainsFunc(o.members, func(m cutMember) bool { return !o.hasReached(m) }) {
		return 0
	}
	return o.cut.ClockMs
}

// clockOfAll returns the lowest clockOf of the sources.
func (c *cuts) clockOfAll(sources []plan.Source) dataflow.Time {
	clock := dataflow.MaxTime
	for i := range sources {
		clock = min(clock, dataflow.Time(c.clockOf(&sources[i])))
	}
	return clock
}
