package spec

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"leat/codecs"
	"leat/internal/fault"
	"leat/internal/howto"
	"leat/internal/suggest"
	"leat/queries/expr"
	"leat/queries/relation"
)

// The members of a query and of a source.
var (
	specMembers = []string{"name", "source", "join", "group_by", "window", "aggregate", "having",
		"select", "emit", "allowed_lateness", "sink", "late", "on_error", "ttl", "max_state_bytes", "max_disk_bytes",
		"results", "with", "top", "sql", "tables"}
	sourceMembers = []string{"topic", "start", "until", "filter", "event_time", "event_time_unit", "time_zone",
		"max_delay", "live_from", "max_out_of_orderness", "max_ahead",
		"idle_timeout", "idle_advance", "format", "schema", "message", "envelope", "columns", "delimiter"}
)

// Environment has what the parser needs besides the text of a query.
type Environment struct {
	Steps  []Step           // that a query may have, in the order in which rows pass them
	Zones  codecs.ZoneRules // the time zone rules from the creation of the query; nil for the current ones
	Others Others           // nil if no other query can be read
	Tables SourceTables     // nil if there are none
	Rows   Describer        // needed only for queries with stages
	SQL    func(*Statement) // binds the field "sql"; needed only for queries that have it
	// Limited means that the run ends and has a limit on its state, so the spec needs neither a limit nor a name.
	Limited bool
	// IsMirror reports whether a Kafka source writes a topic. It may be nil.
	IsMirror func(topic string) bool
	// IsCompacted reports whether a topic keeps only the newest record of each key. It is nil for a stored query, whose
	// topics may have been compacted since.
	IsCompacted func(topic string) bool
}

// Describer tells the parser about the rows of the stages that it has parsed, where these decide which members a
// reader may have. The answers come from the relational tree.
type Describer interface {
	// OneRow reports whether a source has at most one row, or in a stream one for each window.
	OneRow(*Source) bool
	// Merges reports whether the rows of a source wait for the watermark, so that they can be put in order.
	Merges(*Source) bool
	// Partitioned reports whether the rows of a stage still belong to the partitions of their records.
	Partitioned(*Query) bool
}

// Parse parses a query. It returns all problems that can be found without resolving names. A query with problems must
// not be run. The query is nil only if the text is SQL or not a JSON object.
func Parse(text []byte, env Environment) (*Query, Problems) {
	doc, report := readDocument(text)
	if doc.root == nil || doc.root.Member("sql") == nil && report.RefuseWrappedSQL(doc.root) {
		return nil, report.problems
	}
	if doc.root.Kind != codecs.Object {
		report.Invalid(doc.root, "a query spec must be a JSON object, not %s", Article(doc.root.Kind))
		return nil, report.problems
	}
	return build(report, env, (*parser).parse)
}

// build makes the query at the root of the document of report. fill gives it its sources and steps.
func build(report *Reporter, env Environment, fill func(*parser)) (*Query, Problems) {
	rules := codecs.ZoneRules{}
	maps.Copy(rules, env.Zones)
	q := &Query{doc: report.doc, At: report.doc.root, Zones: rules, Limited: env.Limited}
	g := &graph{Reader: &Reader{Reporter: report, zones: rules}, env: env, root: q}
	g.parseQuery(fill)
	for _, stage := range q.AllStages() {
		stage.Flawed = g.found > 0
	}
	q.Warnings, q.Seconds = g.warnings, g.seconds
	return q, g.Problems()
}

// parser parses a query or one of its stages.
type parser struct {
	*graph
	spec *Query
	at   specNodes
}

// specNodes are the members of a query that require or exclude each other.
type specNodes struct {
	root, join, groupBy, aggregate, window, having, lateness, selects, ttl *Node

	limit *Node // "max_state_bytes", or else "max_disk_bytes"
	waits bool  // there is a step with Step.Waits
	ttlMs int64
}

// grouped reports whether the spec asks for groups.
func (at *specNodes) grouped() bool { return at.groupBy != nil || at.aggregate != nil }

// nodesOf returns the members of a stage. join is its member "join", if that counts.
func nodesOf(root, join *Node) specNodes {
	return specNodes{
		root: root, join: join, groupBy: root.Member("group_by"), aggregate: root.Member("aggregate"),
		window: root.Member("window"), having: root.Member("having"), lateness: root.Member("allowed_lateness"),
		selects: root.Member("select"),
	}
}

func (p *parser) parse() {
	root, known := p.spec.At, slices.Clone(specMembers)
	switch statement, tables := root.Member("sql"), root.Member("tables"); {
	case statement != nil && p.spec == p.root:
		p.parseStatement(statement)
		return
	case statement != nil:
		p.AddName(statement, fault.Invalid, CodeInvalid, `a stage cannot have "sql": write WITH %s AS (…) in the "sql" `+
			`of the query, or make this stage a query of its own`, p.spec.Name)
		p.spec.Sources = []Source{{At: root, unknown: true}}
		return
	case tables != nil:
		p.AddName(tables, fault.Invalid, CodeInvalid, `"tables" declares the tables of "sql", and has no meaning without it`)
	}
	for _, s := range p.env.Steps {
		known = append(known, s.Name)
	}
	p.members(root, known, nil)
	s := p.spec
	p.at = nodesOf(root, nil)
	if s == p.root {
		p.name(root)
	}
	switch source, join := root.Member("source"), root.Member("join"); {
	case source != nil && join != nil:
		p.Invalid(source, `"source" and "join" cannot be used together: put the sources in "left" and "right" of "join"`)
	case join != nil:
		p.at.join = join
		p.joins(join)
	case source != nil:
		s.Sources = append(s.Sources, p.source(source))
		p.tableOf(&s.Sources[0], source.Member("table"))
	default:
		p.Invalid(root, `field "source" is missing`)
	}
	p.parseSteps()
}

// parseSteps reads all members of a stage but its sources.
func (p *parser) parseSteps() {
	p.splitAtOver()
	p.splitAtPattern()
	p.splitAtNow()
	s, root := p.spec, p.at.root
	p.groupBy(p.at.groupBy)
	p.aggregates(p.at.aggregate)
	p.window(p.at.window)
	p.limits(root)
	p.running(root.Member("ttl"))
	p.having(p.at.having)
	p.selects(p.at.selects)
	p.top(root.Member("top"))
	if emit := root.Member("emit"); p.emit(emit) {
		p.checkChanges(emit)
	}
	if s != p.root {
		p.stageMembers()
	}
	p.steps()
	if s == p.root {
		p.copies(root)
		p.results(root.Member("results"))
	}
	if n := p.at.lateness; n != nil {
		s.AllowedLateness = p.lateness(n)
	}
	p.ofTables()
	p.rankedRows()
	p.shape()
	s.noteSources()
	if s.HasEndlessGroups() && !s.Changes && root.Member("emit") == nil && !p.env.Limited {
		s.Changes, s.NeedsMeanings = true, true
	}
}

// members reports unknown members of object n, with a similar known name, and members of later versions as unsupported.
func (p *Reader) members(n *Node, known, later []string) {
	for _, m := range n.Children {
		switch {
		case slices.Contains(known, m.Name):
		case slices.Contains(later, m.Name):
			p.Unsupported(m, `"`+m.Name+`"`)
		case p.found < maxProblems:
			hint := memberElsewhere(m.Name, known)
			if hint == "" {
				hint = suggest.DidYouMean(m.Name, append(known[:len(known):len(known)], later...))
			}
			p.AddName(m, fault.Invalid, CodeInvalid, "unknown field %q%s", m.Name, hint)
		}
	}
}

// memberElsewhere returns a hint which member replaces a clause of SQL or a similar language; "" if there is none.
func memberElsewhere(name string, known []string) string {
	clause := strings.NewReplacer(" ", "", "_", "", "-", "").Replace(strings.ToLower(name))
	for _, c := range []struct{ clauses, member, instead string }{
		{"stages subqueries cte ctes let", "with", `: write "with": {"big": {"source": {"topic": "orders"}}}`},
		{"union unionall sources topics", "source", `: a union is "source": [{"topic": "web"}, {"topic": "store"}]`},
		{"stage", "query", `: write {"query": "name"}`},
		{"eventtime maxdelay start until", "source", `: it belongs in the source, next to "topic"`},
		{"within", "on", `: write "window": {"within": "5m"}`},
		{"where", "filter", `: write "filter"`},
		{"from topic", "source", `: write "source": {"topic": "flights"}`},
		{"orderby order sort sortby limit", "top",
			`: the first rows are "top": {"by": "-total", "n": 10}; the latest row of each group in order is at ` +
				howto.ShowTopRows},
		{"partitionby partition", "per", `: write "per"`},
		{"orderby order", "steps", `: a pattern takes its rows in the order of "event_time" in the source`},
		{"orderby order", "by", `: write "by"`},
		{"offset", "select", `: "offset" belongs in "top"; to skip results, use ` + howto.SkipResults},
		{"columns fields", "select", `: write "select": {"airport": "origin"}`},
		{"type size length duration sizems", "tumbling", `: write {"tumbling": "1h"}`},
		{"advance advanceby hop slide step sliding", "every", `: write {"hopping": "1h", "every": "5m"}`},
		{"gap inactivity inactivitygap", "session", `: write {"session": "30m"}`},
		{"matchrecognize match sequence cep patterns", "pattern", `: write "pattern"`},
		{"where filter if condition define", "when", `: write "when"`},
		{"measures aggregate select", "at_least", `: write "values"`},
		{"min atleast oneormore repeat optional", "at_least", `: write "at_least", which may be 0, or "times"`},
		{"not unless without absent notfollowedby", "at_least",
			`: a row that fits no step ends the attempt, and "for" of the pattern waits for what does not happen`},
		{"within for clear", "at_least", `: it belongs in "pattern", and applies to all steps together`},
		{"atmost max until greedy reluctant", "at_least",
			`: a step with "at_least" takes rows as long as its "when" holds, so exclude the others there`},
		{"measures values", "steps", `: write "values" in a step`},
		{"timeout", "steps", `: "within" limits a match, and "for" waits for what does not happen`},
		{"aftermatch aftermatchskip skip", "steps", `: matches never overlap, so the next one begins after the last row`},
		{"partitionby groupby key per", "steps", `: write "by"`},
		{"grace graceperiod", "allowed_lateness", `: write "allowed_lateness"`},
		{"unique dedupe deduplicate dropduplicates", "distinct", `: write "distinct": {"by": ["id"], "within": "1h"}`},
	} {
		if slices.Contains(strings.Fields(c.clauses), clause) && slices.Contains(known, c.member) {
			return c.instead
		}
	}
	return ""
}

func (p *parser) name(root *Node) {
	n := root.Member("name")
	if n == nil && p.env.Limited {
		p.spec.Name = "(run)" // no query has this name, so any can be read
		return
	}
	if n == nil && p.spec.SQL != nil {
		p.Invalid(root, `field "name" is missing: %s`, SQLAdvice)
		return
	}
	if n == nil {
		p.Invalid(root, `field "name" is missing`)
		return
	}
	p.spec.Name = p.NameOf(n, "query", 128)
}

// NameOf reads the name of a query, topic or namespace.
func (p *Reader) NameOf(n *Node, what string, most int) string { return p.nameOf(n, what, most, "") }

// nameOf also takes names that start with one of marks.
func (p *Reader) nameOf(n *Node, what string, most int, marks string) string {
	text, ok := p.Text(n)
	if ok && !validName(text, most, marks) {
		first := strings.Join(append([]string{"letter", "digit"}, strings.Split(marks, "")...), " or ")
		p.Invalid(n, "a %s's name must have 1 to %d of the characters A-Z a-z 0-9 . _ - and start with a %s",
			what, most, first)
	}
	return text
}

func validName(name string, most int, marks string) bool {
	for i := range len(name) {
		c := name[i]
		alphanumeric := c-'0' <= 9 || c|0x20 >= 'a' && c|0x20 <= 'z'
		if !alphanumeric && (c != '.' && c != '_' && c != '-' || i == 0 && strings.IndexByte(marks, c) < 0) {
			return false
		}
	}
	return name != "" && len(name) <= most
}

// shape checks which members require or exclude each other.
func (p *parser) shape() {
	at := &p.at
	bound := "state would grow without bound: " + p.spec.orTable(`add "window", for example {"tumbling":"1h"}, or "ttl"; `+
		`to keep every group, add either "max_disk_bytes": "1GiB", at which the query fails, or `+
		`"max_state_bytes": "64MiB", above which it continues on disk`)
	ranks := p.spec.Top != nil
	bounded := at.window != nil || p.spec.Running() || p.spec.readsUnknown()
	switch null := at.root.written("window"); {
	case !bounded && at.grouped() && null != nil:
		p.Invalid(null, `"window" is null: %s`, bound)
	case !bounded && at.aggregate != nil:
		p.Add(at.aggregate, fault.Unprocessable, codeUnboundedState, `"aggregate" without "window": %s`, bound)
	case !bounded && at.groupBy != nil:
		p.Add(at.groupBy, fault.Unprocessable, codeUnboundedState, `"group_by" without "window": %s`, bound)
	case at.window != nil && !at.grouped() && !ranks:
		p.Invalid(at.window, `"window" without "aggregate", "group_by" or "top": say what to compute, for example `+
			`"aggregate": {"rows": "count()"}`)
	case at.ttl != nil && !at.grouped() && !ranks:
		p.Invalid(at.ttl, `"ttl" has no meaning without "aggregate", "group_by" or "top": the query keeps no groups`)
	case at.ttl != nil && at.window != nil:
		p.Invalid(at.ttl, `"ttl" has no meaning with "window": groups end with their window`)
	}
	var waiting []string
	for _, s := range p.env.Steps {
		if s.Waits {
			waiting = append(waiting, s.Name)
		}
	}
	if s := p.spec; at.limit != nil && s.Window == nil && at.window == nil && at.join == nil && !at.waits &&
		!ranks && !s.overTables() && p.found == 0 && len(p.stages) == 0 {
		p.Invalid(at.limit, `%s has no meaning without %s: the query keeps no state`, describe(at.limit),
			QuotedList(append([]string{"window", "aggregate", "join"}, waiting...)))
	}
	if at.having != nil && (at.window == nil || ranks) && !at.grouped() {
		p.Invalid(at.having, `"having" has no meaning without "aggregate" or "group_by": use "filter" for rows that are `+
			`not grouped`)
	}
	if at.lateness != nil && at.window == nil && at.join == nil && at.ttl == nil && !at.waits && !p.merges() {
		p.Invalid(at.lateness, `"allowed_lateness" has no meaning without %s`,
			QuotedList(append([]string{"window", "ttl", "join"}, waiting...)))
	}
}

func (p *parser) merges() bool {
	s := p.spec.Sources
	return len(s) > 0 && s[0].From != nil && p.env.Rows.Merges(&s[0])
}

// running reads "ttl". A query that groups rows without a window has running groups, if it also says how long or how
// much to keep. A single group needs neither.
func (p *parser) running(n *Node) {
	at := &p.at
	at.ttl, at.ttlMs = n, p.positive(n, `"ttl" must be at least 1ms`)
	bounded := n != nil || p.limited() || p.spec.overTables()
	if at.window == nil && at.grouped() && (bounded || at.groupBy == nil && at.root.written("window") == nil) {
		p.spec.Window = &relation.Window{Running: true, TTLMs: at.ttlMs}
		p.spec.NeedsMeanings = p.spec.NeedsMeanings || !bounded
	}
}

// HasEndlessGroups reports whether a stage has running groups that neither "ttl" nor "until" ends.
func (q *Query) HasEndlessGroups() bool { return q.Running() && q.Window.TTLMs == 0 && q.endless }

// emit reads the field "emit", which may be nil, and reports whether it asks for changes.
func (p *parser) emit(n *Node) bool {
	s := p.spec
	switch {
	case n == nil, n.Kind == codecs.String && n.Value.Str == "final":
		return false
	case n.Kind == codecs.String && n.Value.Str == "changes":
		s.Changes = true
	case n.Kind == codecs.Object && n.Member("changes") != nil:
		s.Changes = true
		p.changes(n.Member("changes"))
		p.members(n, []string{"changes"}, nil)
	default:
		p.Invalid(n, `"emit" must be "final", "changes" or {"changes": {"every": "1s"}}`)
		return false
	}
	return true
}

// checkChanges finds the steps that a member "emit" with changes applies to, and reports it if there are none.
func (p *parser) checkChanges(n *Node) {
	s, at := p.spec, &p.at
	s.EarlyPairs = s.Join != nil && !s.overTables()
	switch {
	case at.window != nil || s.Window != nil || s.overTables() || s.Top != nil || s.readsUnknown():
	case at.grouped(): // reported by shape
	case !s.EarlyPairs:
		p.Invalid(n, `emit "changes" has no meaning without "window", "aggregate" or "join": each row is written `+
			`immediately`)
	case s.ChangesEveryMs > 0:
		p.Invalid(n, `"every" has no meaning without groups, because a join writes each pair once: write "emit": "changes"`)
	default:
		s.Changes = false // pairs are only appended
	}
}

// changes reads how often changes are emitted.
func (p *parser) changes(n *Node) {
	if !p.Object(n, `"changes" must be an object like {"every": "1s"}`, "every") {
		return
	}
	every := n.Member("every")
	if p.spec.ChangesEveryMs = p.duration(every); p.spec.ChangesEveryMs > msPerDay {
		p.Invalid(every, `"every" can be at most 1d`)
	}
}

// Object reports whether n is an object, and reports its unknown members as problems. form describes the expected form,
// for messages.
func (p *Reader) Object(n *Node, form string, members ...string) bool {
	if n.Kind != codecs.Object {
		p.Invalid(n, "%s, not %s", form, Article(n.Kind))
		return false
	}
	p.members(n, members, nil)
	return true
}

// Flag reads a member that is true or false. It returns false if n is nil.
func (p *Reader) Flag(n *Node) bool {
	if n != nil && n.Kind != codecs.Bool {
		p.Invalid(n, "%s has to be true or false, not %s", describe(n), Article(n.Kind))
		return false
	}
	return n != nil && n.Value.Bool()
}

// Text returns the string at n. It reports a problem if the value is not a string.
func (p *Reader) Text(n *Node) (string, bool) {
	if n.Kind != codecs.String {
		p.Invalid(n, "%s has to be a string, not %s", describe(n), Article(n.Kind))
		return "", false
	}
	return n.Value.Str, true
}

// duration reads a duration in ms. It returns 0 if n is nil.
func (p *Reader) duration(n *Node) int64 {
	if n == nil {
		return 0
	}
	ms, err := durationOf(n)
	if err != nil {
		p.Invalid(n, "%s: %v", describe(n), err)
	}
	if n.Kind == codecs.Int && looksLikeSeconds(ms) {
		text := fmt.Sprintf(`%s: %d is in milliseconds; seconds are written "%[2]ds"`, describe(n), ms)
		p.warnings = append(p.warnings, text)
		if ms == 60 || ms >= 1000 {
			p.seconds = append(p.seconds, Mistake{At: n, Text: fmt.Sprintf(`%s, and milliseconds "%dms"`, text, ms)})
		}
	}
	return ms
}

// positive reads a duration of at least 1ms. message is the problem to report for 0.
func (p *Reader) positive(n *Node, message string) int64 {
	before := p.found
	ms := p.duration(n)
	if n != nil && ms == 0 && p.found == before {
		p.Invalid(n, "%s", message)
	}
	return ms
}

// Field reads a field path.
func (p *Reader) Field(n *Node) (Field, bool) {
	text, ok := p.Text(n)
	if !ok {
		return Field{}, false
	}
	path, err := expr.ParsePath(text)
	if err != nil {
		p.Invalid(n, "%v", err)
		return Field{}, false
	}
	return Field{Text: fieldName(text, path), Path: path, At: n}, true
}

// FieldOrExpr reads a field path. Any other text is an expression, which package lower parses.
func (p *Reader) FieldOrExpr(n *Node) (Field, bool) {
	text, ok := p.Text(n)
	if !ok {
		return Field{}, false
	}
	path, err := expr.ParsePath(text)
	switch {
	case err == nil:
		return Field{Text: fieldName(text, path), Path: path, At: n}, true
	case !strings.ContainsAny(strings.TrimSpace(text), ` ()+*/%?<>=!&|`): // meant as a path
		p.Invalid(n, "%v", err)
		return Field{}, false
	}
	return Field{Text: text, Expr: text, At: n}, true
}

// fieldName returns the name of a field in output rows: the member name for a path with one step, otherwise the path as
// written.
func fieldName(text string, path codecs.Path) string {
	if steps := path.Steps(); len(steps) == 1 {
		return steps[0].Member
	}
	return text
}

// describe returns the name of the member or element n for messages.
func describe(n *Node) string {
	if n.Parent != nil && n.Parent.Kind == codecs.Array {
		return "each element of " + describe(n.Parent)
	}
	return `"` + n.Name + `"`
}

// Article returns the JSON name of a kind with its article, such as "an object".
func Article(k codecs.Kind) string {
	switch k {
	case codecs.Null:
		return "null"
	case codecs.Bool:
		return "a boolean"
	case codecs.Int, codecs.Float, codecs.Uint, codecs.Decimal:
		return "a number"
	case codecs.Object:
		return "an object"
	case codecs.Array:
		return "an array"
	}
	return "a " + k.String()
}

// QuotedList returns names in the form "a", "b" or "c".
func QuotedList(names []string) string {
	quoted := make([]string, len(names))
	for i, n := range names {
		quoted[i] = `"` + n + `"`
	}
	last := len(quoted) - 1
	if last < 1 {
		return strings.Join(quoted, "")
	}
	return strings.Join(quoted[:last], ", ") + " or " + quoted[last]
}
