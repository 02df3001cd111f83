package history

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

type keyOpKind uint8

const (
	get keyOpKind = iota
	put
	remove
	look // at the version only, 0 = there is none
)

// keyOp is one operation on a key.
type keyOp struct {
	call, ret int64
	key       string
	kind      keyOpKind
	cas       int64         // condition, -1 = none
	ttl       time.Duration // of a put, 0 = none
	late      time.Duration // how long it may be read after its TTL
	value     uint64        // written or read
	outcome   Outcome       // Conflict: get found nothing, or the cas did not match
	version   int64         // answered; where the cas did not match, the present one
	deleted   bool
	expired   bool
}

const (
	// unseen is the version of a put whose answer was lost.
	unseen = math.MaxInt64
	// early is by how much a key may seem to expire too early: times are cut to
	// milliseconds.
	early = int64(2 * time.Millisecond)
)

// register is the state of a key. Whether a key with a TTL has expired is not
// seen before a read: between due and over both may be.
type register struct {
	version int64 // 0 = there is none
	value   uint64
	high    int64 // versions are above this one
	lapsed  bool  // it is gone because it expired
	due     int64 // it may expire from here on, 0 = never
	over    int64 // it must have expired here
}

// now returns the possible states of the key during an operation.
func (r register) now(o *keyOp) []register {
	var all []register
	if r.version == 0 || r.due == 0 || o.call <= r.over {
		all = append(all, r)
	}
	if r.version != 0 && r.due != 0 && o.ret >= r.due-early {
		all = append(all, register{high: r.high, lapsed: true})
	}
	return all
}

// is reports whether the key can have a version, and returns its state in that case.
func (r register) is(version int64) (register, bool) {
	if r.version == unseen && version > r.high {
		r.version, r.high = version, version
	}
	return r, r.version == version
}

// holds reports whether a condition holds.
func (r register) holds(cas int64) bool { return cas < 0 || cas == r.version }

// step does an operation; ok is false where it could not have been answered so.
func (r register) step(o *keyOp) (after register, ok bool) {
	switch {
	case o.kind == look:
		return r.is(o.version)
	case o.kind == get && o.outcome == Done:
		r, ok = r.is(o.version)
		return r, ok && r.version != 0 && r.value == o.value
	case o.kind == get:
		// The node looks for an expiry after it has found no key. A put in between hides the expiry.
		return r, r.version == 0 && (r.lapsed || !o.expired)
	case o.outcome == Conflict:
		return r, !r.holds(o.cas)
	case !r.holds(o.cas):
		return r, o.outcome == Unknown
	case o.kind == put:
		return r.put(o)
	case o.outcome == Done && o.deleted != (r.version != 0):
		return r, false
	case r.version == 0:
		return r, true
	}
	return register{high: r.high}, true
}

func (r register) put(o *keyOp) (register, bool) {
	after := register{version: o.version, value: o.value, high: o.version}
	if o.outcome == Unknown {
		after.version, after.high = unseen, r.high
	}
	if o.ttl > 0 {
		after.due, after.over = o.call+int64(o.ttl), math.MaxInt64
		if o.outcome == Done {
			after.over = o.ret + int64(o.ttl+o.late)
		}
	}
	return after, o.outcome == Unknown || o.version > r.high
}

func registerModel() porcupine.Model {
	m := porcupine.NondeterministicModel{
		Init: func() []any { return []any{register{}} },
		Step: func(state, input, _ any) []any {
			var all []any
			o := input.(*keyOp)
			for _, r := range state.(register).now(o) {
				if after, ok := r.step(o); ok {
					all = append(all, after)
				}
			}
			return all
		},
		DescribeOperation: func(input, _ any) string { return fmt.Sprintf("%+v", *input.(*keyOp)) },
	}
	return m.ToModel()
}

// checkRegister checks the history of one key. The search takes too long if many operations have no answer. Those that
// nobody saw the effect of fit after all others, unless another answer needs them.
func checkRegister(history []*keyOp) error {
	seen := make(map[uint64]bool)
	for _, o := range history {
		seen[o.value] = seen[o.value] || o.kind == get && o.outcome == Done
	}
	likely := slices.DeleteFunc(slices.Clone(history), func(o *keyOp) bool {
		return o.outcome == Unknown && (o.kind != put || !seen[o.value])
	})
	if Linearizable(registerModel(), keyOperations(likely)) == nil {
		return nil
	}
	return Linearizable(registerModel(), keyOperations(history))
}

// keyOperations returns the operations on a key for the search.
func keyOperations(history []*keyOp) []porcupine.Operation {
	operations := make([]porcupine.Operation, 0, len(history))
	for _, o := range history {
		ret := o.ret
		switch {
		case o.kind == get && o.outcome == Unknown, o.outcome == Rejected:
			continue
		case o.outcome == Unknown:
			ret = math.MaxInt64
		case o.kind != get && o.outcome == Conflict:
			// The node reads the version in the answer after it has checked the condition.
			seen := &keyOp{call: o.call, ret: o.ret, key: o.key, kind: look, version: o.version}
			operations = append(operations, porcupine.Operation{Input: seen, Call: o.call, Return: ret})
		}
		operations = append(operations, porcupine.Operation{Input: o, Call: o.call, Return: ret})
	}
	return operations
}
