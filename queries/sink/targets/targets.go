// Package targets lists the kinds of targets that sinks write to, and finds the kind that a query names.
package targets

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/sink"
	"leat/queries/sink/files"
	"leat/queries/sink/kv"
	"leat/queries/sink/postgres"
	"leat/queries/sink/topic"
	"leat/queries/sink/webhook"
	"leat/queries/spec"
)

// Kinds lists the kinds of targets that the member "sink" of a query may name.
var Kinds = []sink.Kind{topic.Kind, kv.Kind, webhook.Kind, postgres.Kind, files.Kind}

// Outside has what the node's settings say about targets outside of the cluster. A field that is nil allows none.
type Outside struct {
	Webhooks *webhook.Receivers
	Postgres *postgres.Databases
	Files    *files.Places
}

// Node has all that a node needs for writing to targets.
type Node struct {
	Topics topic.Driver
	Outside
}

// Driver returns the driver for a target that Read or topic.Target has returned.
func (n Node) Driver(to *sink.Target) sink.Driver {
	switch to.Kind {
	case topic.Kind.Selector():
		return n.Topics
	case kv.Kind.Selector():
		return kv.Driver{}
	case webhook.Kind.Selector():
		return cmp.Or(n.Webhooks, &webhook.Receivers{})
	case postgres.Kind.Selector():
		return n.Postgres
	case files.Kind.Selector():
		return n.Files
	}
	panic("no driver for sinks of the kind " + to.Kind)
}

// Description returns the member "sink" with its members. Those that select a kind come first.
func Description() spec.Member {
	all := spec.Member{Name: "sink", About: "where rows go", Value: `{ "topic": "${}" }`}
	add := func(m sink.Member) {
		if slices.ContainsFunc(all.Inside, func(before spec.Member) bool { return before.Name == m.Name }) {
			return
		}
		about, _, _ := strings.Cut(m.Doc, ". ")
		about, _, _ = strings.Cut(about, "; ")
		all.Inside = append(all.Inside, spec.Member{Name: m.Name, About: about, Value: m.Value, Offers: m.Offers})
	}
	for i := range Kinds {
		add(Kinds[i].Members[0])
	}
	for i := range Kinds {
		for _, m := range Kinds[i].Members[1:] {
			add(m)
		}
	}
	return all
}

// Read reads the member "sink" of a query. ok is false if it is no object.
func Read(r *spec.Reader, n *spec.Node) (t sink.Target, ok bool) {
	var forms, names []string
	kind := &Kinds[0]
	for i := range Kinds {
		if n.Member(Kinds[i].Selector()) != nil {
			kind = &Kinds[i]
		}
		forms = append(forms, Kinds[i].Form)
	}
	for _, m := range Description().Inside {
		names = append(names, m.Name)
	}
	last := len(forms) - 1
	if !r.Object(n, `"sink" is `+strings.Join(forms[:last], ", ")+" or "+forms[last], names...) {
		return t, false
	}
	for _, m := range n.Children {
		if m.Kind != codecs.Null && slices.Contains(names, m.Name) && !has(kind, m.Name) {
			r.Invalid(m, "%s", refusal(kind, m.Name))
		}
	}
	return kind.Read(r, n), true
}

// has reports whether a sink of a kind may have a member.
func has(k *sink.Kind, name string) bool {
	return slices.Contains(k.Others, name) ||
		slices.ContainsFunc(k.Members, func(m sink.Member) bool { return m.Name == name })
}

// refusal returns the message about a member of another kind.
func refusal(k *sink.Kind, name string) string {
	for i := range Kinds {
		other := &Kinds[i]
		at := slices.IndexFunc(other.Members, func(m sink.Member) bool { return m.Name == name })
		switch {
		case at < 0:
			continue
		case other.Members[at].Elsewhere != "":
			return other.Members[at].Elsewhere
		case k.Alone != "":
			return fmt.Sprintf(k.Alone, name)
		case at == 0:
			return fmt.Sprintf(`"sink" has a %q or a %q, not both`, name, k.Selector())
		}
		return fmt.Sprintf("%q goes with %q", name, other.Selector())
	}
	return "" // every member has a kind
}
