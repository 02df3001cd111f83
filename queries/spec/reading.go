package spec

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	"leat/codecs"
)

// Reading says how SQL reads a table. One of Topic, Query and Stage is set.
type Reading struct {
	SQLName             string // see Source.SQLName
	Given               string // its member of "tables"; "" if it has none
	Topic, Query, Stage string
	// Options are members of a source, in the form in which a declaration stores them. Their names have been checked
	// against TableOptions.
	Options          map[string]json.RawMessage
	EventTime        string // the member that the option "event_time" means, if it is one
	Table, Versioned bool
	Timeless         bool         // the rows need no event times
	Key              []string     // members; nil for the key of the records, or that of the source's table
	Described        *SourceTable // nil if it has to be looked up
}

// TableOptions returns the members of a source that the declaration of a table may have.
// "bad_records" concerns only the decoder of the table, and the columns are not an option.
func TableOptions() []string {
	all := append([]string{"table", "bad_records"}, sourceMembers...)
	return slices.DeleteFunc(all, func(name string) bool { return name == "columns" })
}

// timeMembers are the members of a source that only a stream or a versioned table has.
var timeMembers = []string{
	"event_time", "event_time_unit", "max_delay", "live_from", "max_out_of_orderness", "max_ahead", "idle_advance",
}

// isTable reports whether the source is a table. The right side of as_of is read as a stream of versions instead.
func (r *Reading) isTable() bool { return r.Table && !r.Versioned }

// needsTimes reports whether the timeMembers among the options apply.
func (r *Reading) needsTimes() bool { return r.Topic == "" || !r.isTable() && !r.Timeless }

// options returns the options that apply as the members of an object, sorted by name. The caller has to give the
// result a place with standFor. problems are those of their JSON. The object is nil if that cannot be read at all.
func (r *Reading) options() (object *Node, problems Problems) {
	object = &Node{Kind: codecs.Object, Name: "source"}
	size := 0
	for _, name := range slices.Sorted(maps.Keys(r.Options)) {
		if name == "table" || !r.needsTimes() && slices.Contains(timeMembers, name) { // Reading.Table has the former
			continue
		}
		text := r.Options[name]
		if size += len(text); size > maxBytes {
			return nil, tooLong()
		}
		value, found := readOption(name, text)
		if value == nil {
			return nil, found
		}
		value.Name, value.Parent = name, object
		object.Children, problems = append(object.Children, value), append(problems, found...)
	}
	return object, problems
}

// readOption reads the value of an option. A schema that is given as an object becomes its text, because SchemaOf would
// look for that text in the spec.
func readOption(name string, text json.RawMessage) (*Node, Problems) {
	if name == "schema" && text[0] != '"' {
		return &Node{Kind: codecs.String, Value: codecs.StringValue(string(text))}, nil
	}
	doc, report := readDocument(text)
	return doc.root, report.problems
}

// standFor gives a node that is not in the text of the query the place of one that is.
func (n *Node) standFor(written *Node) {
	n.proxy, n.start, n.nameStart = written, written.start, written.nameStart
	for _, child := range n.Children {
		child.standFor(cmp.Or(written.Member(child.Name), written))
	}
}

// sourceOf returns the source that reads a table. options is the result of Reading.options, and written is the node at
// which problems with the table itself are reported.
func (p *parser) sourceOf(r *Reading, options, written *Node) Source {
	s := Source{At: options}
	if r.Query != "" {
		p.refuse(options, "for the results of a query", sourceMembers...)
		// The statement has a stage of its own, because the values there are converted to the types of the columns.
		if from := p.otherQuery(options, written, r.Query); from != nil {
			from.Sources[0].SQLName, s.From, s.Table = r.SQLName, []*Query{from}, from.Sources[0].Table
		}
		return s
	}
	s.Filter = p.Filter(options.Member("filter"))
	if r.Stage != "" {
		p.refuseTopicMembers(options)
		s.readStage(p.stage(written, r.Stage))
		return p.rolling(s)
	}
	s.Topic, s.Timeless = r.Topic, r.Timeless
	p.topicMembers(options, &s)
	if r.EventTime != "" && r.needsTimes() {
		s.EventTime = new(memberField(r.EventTime, cmp.Or(options.Member("event_time"), written)))
	}
	if r.isTable() {
		s.Table = p.tableWithKey(r.Key, cmp.Or(written.Member("table"), written))
		p.checkTable(&s)
	}
	return p.rolling(s)
}

// tableWithKey returns a table whose key consists of members of the records. Without any, it has the default key.
func (p *parser) tableWithKey(members []string, at *Node) *Table {
	t, keyAt := &Table{At: at}, cmp.Or(at.Member("key"), at)
	if len(members) > MaxGroupBy {
		p.Invalid(keyAt, keyForm, MaxGroupBy)
		return t
	}
	for _, name := range members {
		t.Key = append(t.Key, memberField(name, keyAt))
	}
	return t
}

func memberField(name string, at *Node) Field {
	return Field{Text: name, Path: codecs.MemberPath(name), At: at}
}
