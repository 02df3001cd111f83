package recent

import (
	"leat/dataflow"
	"leat/operators/internal/entry"
)

// Releases up to 0.3 have the entries of space 0 in the state log, with 'k' before each key. They never delete one, and
// have to get them in the order of their times.
const keyEntry = 'k'

// IsEntry reports whether an entry of the state log is for RestoreKey, and returns its values.
func IsEntry(e dataflow.StateEntry) (values []byte, ok bool) {
	if e.Deleted || len(e.Key) == 0 || e.Key[0] != keyEntry || len(e.Value) < timeBytes {
		return nil, false
	}
	return e.Value[timeBytes:], entry.IsTime(entry.ReadTime(e.Value))
}

// RestoreKey applies an entry of the state log, see IsEntry.
func (k *Keys) RestoreKey(e dataflow.StateEntry) {
	key, t := e.Key[1:], entry.ReadTime(e.Value)
	if old, found := k.last.Get(key); found && entry.ReadTime(old) > t {
		return // a part of the log may be there twice
	}
	for !k.Expire(t, nil) { // the log may have many times more expired keys than live ones
	}
	k.Get(key, t)
	k.Put(key, t, e.Value[timeBytes:])
	k.Commit()
}
