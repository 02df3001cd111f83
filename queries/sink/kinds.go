package sink

import (
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/spec"
)

// Kinds lists the kinds of targets that the field "sink" of a query may name. The first kind is the default: it reads
// a sink in which no member selects a kind. Package connectors has the complete list, and whoever compiles a spec
// passes it in.
//
// The methods panic if the list is empty. That is a mistake in the wiring, and must not look like a verdict on a spec:
// a stored query would be reported as invalid, and the check of a token would miss the topic that a sink writes.
type Kinds []Kind

func (ks Kinds) require() {
	if len(ks) == 0 {
		panic("the kinds of sinks have not been passed in")
	}
}

// Driver returns the Driver of the kind of a target that Read has returned.
func (ks Kinds) Driver(to *Target) Driver {
	ks.require()
	at := slices.IndexFunc(ks, func(k Kind) bool { return k.Selector() == to.Kind })
	return ks[at].Driver
}

// Description returns the field "sink" with its members. Those that select a kind come first.
func (ks Kinds) Description() spec.Member {
	ks.require()
	all := spec.Member{Name: "sink", About: "where rows go", Value: `{ "topic": "${}" }`}
	add := func(m Member) {
		if slices.ContainsFunc(all.Inside, func(before spec.Member) bool { return before.Name == m.Name }) {
			return
		}
		about, _, _ := strings.Cut(m.Doc, ". ")
		about, _, _ = strings.Cut(about, "; ")
		all.Inside = append(all.Inside, spec.Member{Name: m.Name, About: about, Value: m.Value, Offers: m.Offers})
	}
	for i := range ks {
		add(ks[i].Members[0])
	}
	for i := range ks {
		for _, m := range ks[i].Members[1:] {
			add(m)
		}
	}
	return all
}

// Read reads the field "sink" of a query. ok is false if it is no object.
func (ks Kinds) Read(r *spec.Reader, n *spec.Node) (t Target, ok bool) {
	ks.require()
	var forms, names []string
	kind := &ks[0]
	for i := range ks {
		if n.Member(ks[i].Selector()) != nil {
			kind = &ks[i]
		}
		forms = append(forms, ks[i].Form)
	}
	for _, m := range ks.Description().Inside {
		names = append(names, m.Name)
	}
	last := len(forms) - 1
	if !r.Object(n, `"sink" must be `+strings.Join(forms[:last], ", ")+` or `+forms[last], names...) {
		return t, false
	}
	for _, m := range n.Children {
		if m.Kind != codecs.Null && slices.Contains(names, m.Name) && !kind.has(m.Name) {
			r.Invalid(m, "%s", ks.refusal(kind, m.Name))
		}
	}
	return kind.Read(r, n), true
}

// refusal returns the message about a member of another kind.
func (ks Kinds) refusal(k *Kind, name string) string {
	for i := range ks {
		other := &ks[i]
		at := slices.IndexFunc(other.Members, func(m Member) bool { return m.Name == name })
		switch {
		case at < 0:
			continue
		case other.Members[at].Elsewhere != "":
			return other.Members[at].Elsewhere
		case k.Alone != "":
			return fmt.Sprintf(k.Alone, name)
		case at == 0:
			return fmt.Sprintf(`"sink" can have a %q or a %q, not both`, name, k.Selector())
		}
		return fmt.Sprintf("%q applies only to %q", name, other.Selector())
	}
	return "" // every member has a kind
}
