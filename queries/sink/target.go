package sink

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/output"
	"leat/queries/spec"
)

// Kinds lists the kinds of targets that the member "sink" of a query may name.
var Kinds = []Kind{topicKind, namespaceKind, webhookKind, postgresKind, filesKind}

// Kind describes the targets of one kind. Parser, plan, status, manual and console ask it.
type Kind struct {
	Members []Member // of "sink"; the first one selects the kind
	Form    string   // an example for messages
	// Alone is the message about a member of another kind, with %q for its name; "" = the usual one.
	Alone string
	// Others are members of other kinds whose presence read checks itself.
	Others []string
	// read reads the members and reports their problems.
	read func(r *spec.Reader, n *spec.Node) Target
}

// Member describes a member of "sink".
type Member struct {
	Name string
	// Doc is what the manual says about the value, in Markdown. Completion shows the first sentence, up to a semicolon.
	Doc string
	// Value and Offers are for completion, see spec.Member. The first kind that has the member decides them.
	Value  string
	Offers []string
	// Elsewhere is the message about the member in a sink of another kind; "" = the usual one.
	Elsewhere string
}

// Description returns the member "sink" with its members. Those that select a kind come first.
func Description() spec.Member {
	all := spec.Member{Name: "sink", About: "where rows go", Value: `{ "topic": "${}" }`}
	add := func(m Member) {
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

// Target is a place that a log can be copied to. It is immutable.
type Target struct {
	Kind string // the member of "sink" that names it
	Name string // what users know it by, without secrets
	// Address tells targets with the same name apart. It may be secret.
	Address string
	// Topic or Namespace is what it writes in this cluster. Both are "" for a target outside.
	Topic, Namespace string
	Keys             []spec.Field      // parts of the key, as written
	Format           codecs.FormatSpec // of the rows; without a Name they are JSON
	Refuses          bool              // rows that it refuses become dead letters of the query
	// Columns means that the members of the rows are columns, and that the key consists of them.
	Columns bool
	// Needs has the texts in the spec that have to name members of the output row.
	Needs   []*spec.Node
	Needs04 bool // release 0.3 does not know the kind
	// NeedsAfter04 means that release 0.4 does not know one of its members.
	NeedsAfter04 bool
	// Settings are further members for the JSON of a plan, and Manner says the same in its text, like ", for 5s".
	Settings map[string]any
	Manner   string

	driver
}

// Guarded returns the name that the prefix of a token has to match for a query to write to the target, or "" if any
// token may.
func (t *Target) Guarded(query string) string {
	if d, files := t.driver.(*filesDriver); files {
		return cmp.Or(d.path, query)
	}
	return cmp.Or(t.Topic, t.Namespace)
}

// driver writes to targets of a kind.
type driver interface {
	// check returns an error if this node would not write to the target for a new query. before are the targets of the
	// query that it replaces.
	check(o *Outside, before []Target) error
	writer(c Config) writer
}

// String returns the kind and the name.
func (t Target) String() string { return t.Kind + " " + t.Name }

// IsOutside reports whether the target is outside of the cluster, as a webhook or a database is.
func (t *Target) IsOutside() bool { return t.Topic == "" && t.Namespace == "" }

// Check returns an error if this node would not write to the target for a new query. before are the targets of the
// query that it replaces.
func (t *Target) Check(o *Outside, before []Target) error { return t.driver.check(o, before) }

// Sink copies a log of a query to a target.
type Sink struct {
	Log output.Log // Results, Late or Dead
	Target
	Key   []KeyPart     // parts of the key of a row; nil = none
	Paths []codecs.Path // the fields of a result row that Key reads
	// AllKeys means that the rows are those of a view, each of which has to have a key in the target, even a null one.
	// Unique means that no two rows of the view have the same key.
	AllKeys, Unique bool
	// Changes means that later rows replace earlier ones, and Withdraws that some records withdraw a row.
	Changes, Withdraws bool
	// Follow writes a row to the partition with the number of its source partition. Otherwise the hash of its key
	// determines the partition of a topic; without a key it is partition 0.
	Follow  bool
	Members []string // members of the output row, nil if they are not known
	// Identity is set in a compiled plan if the rows change and the target has no Key of its own.
	Identity *Identity
}

// KeyPart is a part of the key of a row.
type KeyPart struct {
	Expr    dataflow.Expr // evaluated over a batch with the columns Sink.Paths
	Text    string
	Members []string // members of the row that it reads
}

// Keyed reports whether the target has the latest row of each key. In files, readers find it among the changes.
func (s *Sink) Keyed() bool {
	_, files := s.driver.(*filesDriver)
	return s.Key != nil || files && s.Changes
}

// HasTypes reports whether the target stores each member with a type.
func (s *Sink) HasTypes() bool { return s.Columns || s.IsParquet() || s.Format.Name != "" }

// IsParquet reports whether the target is a folder of Parquet files, whose readers expect one type for each column.
func (s *Sink) IsParquet() bool {
	files, ok := s.driver.(*filesDriver)
	return ok && files.format == formatParquet
}

// StoresDigits reports whether the target stores a decimal with a fixed number of digits.
func (s *Sink) StoresDigits() bool { return s.IsParquet() || s.Format.Name == codecs.FormatAvro }

// Rows returns a name for the rows that are written, for messages.
func (s *Sink) Rows() string {
	switch s.Log {
	case output.Late:
		return "late rows"
	case output.Dead:
		return "dead letters"
	}
	return "results"
}

// Text describes the sink in the text of a plan.
func (s *Sink) Text() string {
	text := "write " + s.Rows() + " to " + s.String()
	if s.Format.Name != "" {
		text += " in " + s.Format.Name
	}
	switch {
	case s.Key != nil:
		parts := make([]string, len(s.Key))
		for i, part := range s.Key {
			parts[i] = part.Text
		}
		text += ", key " + strings.Join(parts, "/")
	case s.Topic != "" && !s.Follow:
		text += ", partition 0"
	}
	return text + s.Manner
}

// Detail describes the sink in the JSON of a plan.
func (s *Sink) Detail() map[string]any {
	detail := map[string]any{s.Kind: s.Name}
	if s.Format.Name != "" {
		detail["format"] = s.Format.Name
	}
	maps.Copy(detail, s.Settings)
	return detail
}

// selector returns the member that selects the kind.
func (k *Kind) selector() string { return k.Members[0].Name }

// Read reads the member "sink" of a query. ok is false if it is no object.
func Read(r *spec.Reader, n *spec.Node) (t Target, ok bool) {
	var forms, names []string
	kind := &Kinds[0]
	for i := range Kinds {
		if n.Member(Kinds[i].selector()) != nil {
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
		if m.Kind != codecs.Null && slices.Contains(names, m.Name) && !kind.has(m.Name) {
			r.Invalid(m, "%s", kind.refusal(m.Name))
		}
	}
	return kind.read(r, n), true
}

func (k *Kind) has(name string) bool {
	return slices.Contains(k.Others, name) || slices.ContainsFunc(k.Members, func(m Member) bool { return m.Name == name })
}

// refusal returns the message about a member of another kind.
func (k *Kind) refusal(name string) string {
	for i := range Kinds {
		other := &Kinds[i]
		at := slices.IndexFunc(other.Members, func(m Member) bool { return m.Name == name })
		switch {
		case at < 0:
			continue
		case other.Members[at].Elsewhere != "":
			return other.Members[at].Elsewhere
		case k.Alone != "":
			return fmt.Sprintf(k.Alone, name)
		case at == 0:
			return fmt.Sprintf(`"sink" has a %q or a %q, not both`, name, k.selector())
		}
		return fmt.Sprintf("%q goes with %q", name, other.selector())
	}
	return "" // every member has a kind
}
