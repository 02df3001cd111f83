package state

import "strings"

// maxPageSteps is how many documents and namespaces one page of a SlotScan looks at, so that writes do not wait long.
const maxPageSteps = 4096

// SlotScan selects a page of the documents of slots.
type SlotScan struct {
	Count   int
	Numbers []int
	From    string // the lowest key; "" for the first page
	Bytes   int    // the page ends after so many bytes
}

func (q *SlotScan) wanted() func(key string) bool {
	set := make(map[int]bool, len(q.Numbers))
	for _, number := range q.Numbers {
		set[number] = true
	}
	return func(key string) bool {
		number, ok := SlotOf(key, q.Count)
		return ok && set[number]
	}
}

// scanSlots visits a page of the entries of a tree that belong to the slots. visit returns the size of the page so far.
// next is SlotScan.From of the next page, "" after the last one.
func scanSlots[V any](
	ascend func(from string, visit func(string, V) bool), q *SlotScan, visit func(key string, v V) (bytes int),
) (next string) {
	wanted, steps, bytes := q.wanted(), 0, 0
	for next = max(q.From, NamespacePrefix); next != "" && steps < maxPageSteps && bytes < q.Bytes; {
		from := next
		next = ""
		ascend(from, func(key string, v V) bool {
			steps++
			switch {
			case !strings.HasPrefix(key, NamespacePrefix):
			case steps > maxPageSteps || bytes >= q.Bytes:
				next = strings.Clone(key)
			case wanted(key):
				bytes = visit(key, v)
				return true
			default:
				name, _, _ := strings.Cut(key, "\x00")
				next = name + "\x01" // the next namespace
			}
			return false
		})
	}
	return next
}

// SlotDocs reads the documents of slots, to move them to another shard. Pages are operations for an Import.
type SlotDocs struct{ state *State }

// SlotDocs returns the documents of the slots.
func (s *State) SlotDocs() SlotDocs { return SlotDocs{s} }

// Present returns a page of the documents.
func (d SlotDocs) Present(q *SlotScan) (ops []byte, next string) {
	next = scanSlots(d.state.docs.Ascend, q, func(_ string, doc storedDoc) int {
		ops = append(append(ops, tagPut), doc...)
		return len(ops)
	})
	return ops, next
}

// Expired returns a page of the records of expired documents.
func (d SlotDocs) Expired(q *SlotScan) (ops []byte, next string) {
	next = scanSlots(d.state.expired.Ascend, q, func(key string, atMs int64) int {
		ops = Expired{Key: key, AtMs: atMs}.Append(ops)
		return len(ops)
	})
	return ops, next
}

// Changed returns a page with the present state of the documents that have changed after a version, at which the slots
// have to be Copying or Fenced. ok is false if this replica does not know them, because it has read an image since.
func (d SlotDocs) Changed(q *SlotScan, after uint64) (ops []byte, next string, ok bool) {
	s := d.state
	if after < s.Slots.changedAfter {
		return nil, "", false
	}
	next = scanSlots(s.Slots.changed.Ascend, q, func(key string, version uint64) int {
		if version <= after {
			return len(ops)
		}
		if doc, present := s.docs.Get(key); present {
			ops = append(append(ops, tagPut), doc...)
			return len(ops)
		}
		// The copy may have the key as expired, from before it was written again. Only a Put makes it forget that.
		ops = Delete{Key: key}.Append(Put{Key: key, Doc: Doc{Version: version}}.Append(ops))
		if atMs, expired := s.expired.Get(key); expired {
			ops = Expired{Key: key, AtMs: atMs}.Append(ops)
		}
		return len(ops)
	})
	return ops, next, true
}

// Removal returns a page of operations that delete the documents.
func (d SlotDocs) Removal(q *SlotScan) (ops []byte, next string) {
	next = scanSlots(d.state.docs.Ascend, q, func(key string, _ storedDoc) int {
		ops = Delete{Key: key}.Append(ops)
		return len(ops)
	})
	return ops, next
}

// SlotBytes returns the approximate memory of the documents in each of count slots.
func (v *View) SlotBytes(count int) []int64 {
	bytes := make([]int64, count)
	v.docs.Ascend(NamespacePrefix, func(key string, doc storedDoc) bool {
		if number, ok := SlotOf(key, count); ok {
			bytes[number] += int64(len(doc) + docOverhead)
		}
		return strings.HasPrefix(key, NamespacePrefix)
	})
	return bytes
}
