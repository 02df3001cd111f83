package pattern

import (
	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/entry"
)

// Correction tells the receivers of another version's alarms that a key has another state in this one.
type Correction struct {
	Key   string // as in the space StatesSpace
	Fires bool   // the key fires here, and did not there; otherwise it is the other way round
}

// StatesSpace is the index in Spaces of the map that has the state of each key.
const StatesSpace = 0

// IsFiring reports whether a value in the space StatesSpace belongs to a key that fires.
func IsFiring(state []byte) bool { return len(state) > 0 && state[0] == firingEntry }

// Correct makes the next calls of OnWatermark emit a row for each correction: "firing" with the values of the match, or
// "cleared" with Config.NoValues. The rows have the time of that watermark, or else fallback. The list is not a part of
// the state, which does not change either.
func (p *Pattern) Correct(list []Correction, fallback dataflow.Time) {
	p.corrections, p.fallback = list, fallback
}

// addCorrections moves corrections to the outbox until it is full.
func (p *Pattern) addCorrections(w dataflow.Time) {
	if w == dataflow.MinTime || w == dataflow.MaxTime {
		w = p.fallback
	}
	var cleared attempt
	for i := range p.config.values() {
		v := codecs.NullValue()
		if i < len(p.config.NoValues) {
			v = p.config.NoValues[i]
		}
		cleared.values = entry.AppendValue(cleared.values, v)
	}
	for ; len(p.corrections) > 0 && !p.outbox.isFull(); p.corrections = p.corrections[1:] {
		key := []byte(p.corrections[0].Key)
		if !p.corrections[0].Fires {
			p.outbox.add(w, changeCleared, key, &cleared)
			continue
		}
		k := p.matcher.keys.load(key)
		if k.firing {
			p.outbox.add(w, changeFiring, key, &k.attempts[0])
		}
		p.matcher.keys.store(key, k)
	}
}
