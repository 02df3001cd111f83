package state

// docSweep frees old documents that the tree still refers to.
//
// When package btree splits a node, both halves share its array. Once one half has outgrown its part, the array keeps a
// stale copy of that half, so up to half of all documents stay in memory after they were replaced or deleted. A sweep
// gives each node an array of its own. It proceeds in small steps, and changes no contents.
type docSweep struct {
	inserted bool  // nodes may have been split since the last sweep began
	removed  int64 // bytes of the documents that have left the tree since then
	active   bool
	next     string // the key at which the active sweep continues
	credit   int    // the documents that its next step visits
}

const (
	// A sweep begins when the removed bytes exceed minSweepBytes, sweepBytesPerDoc for each document in the tree, and
	// 1/sweepShare of the size of the documents. So its cost is proportional to that of the writes.
	minSweepBytes    = 1 << 20
	sweepBytesPerDoc = 32
	sweepShare       = 16
)

// noteRemoved records that a document of some bytes has left the tree.
func (w *docSweep) noteRemoved(bytes int) {
	if w.inserted {
		w.removed += int64(bytes)
	}
	w.credit += bytes
}

// step begins or continues a sweep if that is due. bytes is the size of the documents.
func (w *docSweep) step(docs sortedMap[storedDoc], bytes int64) {
	credit := w.credit
	w.credit = 0
	if !w.active && w.removed > max(minSweepBytes, bytes/sweepShare, int64(docs.Len())*sweepBytesPerDoc) {
		*w = docSweep{active: true}
		copyMap(docs) // marks all nodes as shared, so that AscendMut copies them
	}
	if !w.active || credit == 0 {
		return
	}
	from := w.next
	w.active, w.next = false, ""
	docs.AscendMut(from, func(key string, _ storedDoc) bool {
		if credit--; credit < 0 {
			w.active, w.next = true, key
		}
		return !w.active
	})
}
