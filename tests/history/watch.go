package history

import (
	"fmt"
	"slices"
	"strings"
)

// Change is a change of a key, as a watch streams it.
type Change struct {
	Key     string
	Cas     int64
	Value   []byte
	Deleted bool
}

// Watch is what a client was told about a namespace between two versions, over any number of connections.
type Watch struct {
	Namespace      string
	After, Through int64
	Changes        []Change
}

// CheckWatch checks that a watch has its changes once and in order, has none that nobody has made, and misses none that
// another client knows of. No Step may be running.
func (h *Registers) CheckWatch(w Watch) error {
	byKey, last := make(map[string][]Change), w.After
	for _, change := range w.Changes {
		if change.Cas <= last {
			return fmt.Errorf("a watch has version %d after %d", change.Cas, last)
		}
		last = change.Cas
		key := w.Namespace + "/" + change.Key
		if !slices.ContainsFunc(h.keys[key], change.canResultFrom) {
			return fmt.Errorf("a watch has version %d of %s, which nobody has written", change.Cas, key)
		}
		byKey[key] = append(byKey[key], change)
	}
	for key, history := range h.keys {
		if !strings.HasPrefix(key, w.Namespace+"/") {
			continue
		}
		changes := byKey[key]
		for _, o := range history {
			if o.outcome != Done || o.kind == remove || o.version <= w.After || o.version > w.Through {
				continue
			}
			i := slices.IndexFunc(changes, func(c Change) bool { return c.Cas == o.version && !c.Deleted })
			if i < 0 {
				return fmt.Errorf("a watch has missed version %d of %s", o.version, key)
			}
			if i > 0 && o.cas == 0 && !changes[i-1].Deleted {
				return fmt.Errorf("a watch has missed the deletion before version %d of %s", o.version, key)
			}
		}
	}
	return nil
}

func (c Change) canResultFrom(o *keyOp) bool {
	if o.outcome != Done && o.outcome != Unknown {
		return false
	}
	if c.Deleted {
		return o.kind == remove || o.ttl > 0
	}
	id, err := readPayload(string(c.Value))
	return err == nil && o.kind == put && o.value == id && (o.outcome == Unknown || o.version == c.Cas)
}
