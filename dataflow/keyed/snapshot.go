package keyed

// Writer takes the entries of a snapshot. The arguments are valid during the call.
type Writer interface {
	Put(key, value []byte)
	Delete(key []byte)
}

// Writers let several workers write the entries of a store at the same time.
type Writers struct {
	// ByTask has a Writer for each task.
	ByTask []Writer
	// Each runs the tasks, see dataflow.Workers. It is not used if there is only one.
	Each func(tasks, rows int, task func(number int) error) error
}

// Alone returns the Writers with which the caller writes everything itself.
func Alone(w Writer) Writers { return Writers{ByTask: []Writer{w}} }

func (ws Writers) run(rows int, task func(number int) error) error {
	if len(ws.ByTask) == 1 {
		return task(0)
	}
	return ws.Each(len(ws.ByTask), rows, task)
}

// partsOf calls visit for the parts that belong to one of several tasks. Task n has the parts of owner n, which are
// likely to be in the cache of its processor. The spaces that are not divided are dealt out in turn.
func (st *Store) partsOf(task, tasks int, visit func(*Part)) {
	for i, s := range st.spaces {
		if s.only != nil {
			if i%tasks == task {
				visit(s.only)
			}
			continue
		}
		for owner := task; owner < len(s.parts); owner += tasks {
			if p := s.parts[owner]; p != nil {
				visit(p)
			}
		}
	}
}

// Snapshot writes the entries that have changed since the last snapshot, each once. With all, it writes all existing
// entries instead, which have to be in memory.
func (st *Store) Snapshot(w Writer, all bool) { st.SnapshotTo(Alone(w), all) }

// SnapshotTo is like Snapshot, and passes each entry to one of several writers.
func (st *Store) SnapshotTo(ws Writers, all bool) {
	rows := 0
	for p := range st.eachPart {
		rows += len(p.dirty)
		if all {
			rows += p.index.Len()
		}
	}
	_ = ws.run(rows, func(task int) error { // no task fails
		st.partsOf(task, len(ws.ByTask), func(p *Part) { p.snapshot(ws.ByTask[task], all) })
		return nil
	})
}

func (p *Part) snapshot(w Writer, all bool) {
	p.eachChange(all, func(name, value []byte, gone bool) bool {
		p.seek = p.appendKey(p.seek[:0], name)
		if gone {
			w.Delete(p.seek)
		} else {
			w.Put(p.seek, value)
		}
		return true
	})
	p.forgetChanges()
}

// ForgetChanges is like a Snapshot that writes nothing.
func (st *Store) ForgetChanges() {
	for p := range st.eachPart {
		p.forgetChanges()
	}
}

// Rewrite continues a pass that writes every entry again, and stops after about the given number of bytes. It has to
// follow a Snapshot directly. When it returns done, everything that was written before the first call of the pass is
// obsolete, and the next call begins a new pass.
func (st *Store) Rewrite(ws Writers, bytes int64) (done bool, err error) {
	const entryBytes = 64 // only to decide whether the work is worth sharing
	tasks := len(ws.ByTask)
	share := bytes/max(1, st.rewritingTasks(tasks)) + 1
	err = ws.run(int(bytes/entryBytes), func(task int) (err error) {
		defer Recover(&err)
		left := share
		st.partsOf(task, tasks, func(p *Part) { left = p.rewrite(ws.ByTask[task], left) })
		return nil
	})
	if err != nil || st.rewritingTasks(tasks) > 0 {
		return false, err
	}
	for p := range st.eachPart {
		p.rewritten = false
	}
	return true, nil
}

// rewritingTasks returns how many tasks have parts that the pass of Rewrite has not finished.
func (st *Store) rewritingTasks(tasks int) (n int64) {
	for task := range tasks {
		done := true
		st.partsOf(task, tasks, func(p *Part) { done = done && p.rewritten })
		if !done {
			n++
		}
	}
	return n
}

// maxRewrittenAtOnce limits the entries that a rewrite reads into memory together, see Weight. The average size of the
// entries does not: the disk may still have large ones that have been deleted.
const maxRewrittenAtOnce = 4096

// rewrite continues the pass over a part, and returns how many of the bytes it has not used.
func (p *Part) rewrite(w Writer, bytes int64) (left int64) {
	for !p.rewritten && bytes > 0 {
		size := p.likelySize()
		n := int(min(1+bytes/(size.Encoded/max(1, size.Entries)+recordBytes), maxRewrittenAtOnce))
		p.rewritten = p.walk(&p.rewriting, &n, func(name, value []byte) {
			p.seek = p.appendKey(p.seek[:0], name)
			w.Put(p.seek, value)
			bytes -= int64(len(name) + len(value) + recordBytes)
		})
	}
	return bytes
}
