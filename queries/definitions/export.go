package definitions

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"maps"
	"net/url"
	"slices"
	"strings"

	"leat/codecs"
	"leat/codecs/registry"
	"leat/internal/fault"
	"leat/queries/adhoc/statements"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/scalar"
	"leat/queries/stored/catalogue"
)

// Exported has the files of an export, sorted by path. Equal definitions give equal files.
type Exported struct {
	Files    []File   `json:"files"`
	Warnings []string `json:"warnings"`
}

// export collects files.
type export struct {
	*site
	texts    map[string]string // by path
	warnings []string
}

// Export returns the definitions of the objects in a scope. Errors are faults.
func (s *Service) Export(ctx context.Context, scope Scope) (Exported, error) {
	cluster, limited, err := s.cluster(ctx, scope)
	x := &export{site: cluster, texts: map[string]string{}, warnings: []string{}}
	parts := []func(context.Context) error{x.addTables, x.addQueries, x.addTopics, x.addSubjects, x.addSources}
	for _, add := range parts {
		if err == nil {
			err = add(limited)
		}
	}
	if err == nil {
		err = x.warnOfToken(ctx)
	}
	result := Exported{Files: []File{}, Warnings: x.warnings}
	for _, path := range slices.Sorted(maps.Keys(x.texts)) {
		result.Files = append(result.Files, File{path, x.texts[path]})
	}
	return result, err
}

// warnOfToken says what the export lacks because of the client's token. ctx must not be limited to that token.
func (x *export) warnOfToken(ctx context.Context) error {
	if statements.AudienceOf(x.Guard, x.queries) == nil {
		return nil
	}
	x.warn("the token is limited to a prefix, so the export has only names that begin with %q", x.Prefix)
	hidden, err := x.countHidden(ctx)
	if hidden > 0 {
		x.warn("the export is incomplete: it leaves out %d of the tables and queries with that prefix, because they read "+
			"or write names that the token does not cover", hidden)
	}
	return err
}

// countHidden counts the declarations and queries in the scope that the client may not see.
func (x *export) countHidden(ctx context.Context) (hidden int, _ error) {
	limited := statements.Limited(ctx, x.Guard)
	declared, err := x.queries.Tables.Declarations(ctx)
	for _, d := range declared {
		if _, err := x.queries.Tables.Declaration(limited, d.Name); err != nil && x.has(Table, d.Name) {
			hidden++
		}
	}
	all, other := x.queries.SQL.Queries(ctx)
	for _, q := range all {
		if _, err := x.queries.SQL.Query(limited, q.Name); fault.KindOf(err) == fault.Forbidden && x.has(Query, q.Name) {
			hidden++
		}
	}
	return hidden, cmp.Or(err, other)
}

// add adds the text of an object. A schema, a table and a materialized view that have the same name share a file.
func (x *export) add(folder, name, text string) {
	const maxName = 200 // file systems allow 255 bytes
	file, extension := url.QueryEscape(name), ".json"
	if len(file) > maxName || strings.HasPrefix(file, ".") { // the object has its name in the text too
		file = fmt.Sprintf("%08x-%.*s", crc32.ChecksumIEEE([]byte(name)), maxName, file)
	}
	if folder == sqlFolder {
		extension = ".sql"
	}
	x.texts[folder+"/"+file+extension] += text
}

func (x *export) warn(format string, args ...any) {
	x.warnings = append(x.warnings, fmt.Sprintf(format, args...))
}

// addTables adds the schemas, the tables and the views.
func (x *export) addTables(ctx context.Context) error {
	schemas, err := x.queries.Tables.Schemas(ctx)
	declared, other := x.queries.Tables.Declarations(ctx)
	implied, third := x.impliedTables(ctx)
	for _, name := range schemas {
		if x.has(Schema, name) {
			x.add(sqlFolder, name, schemaText(name))
		}
	}
	for _, d := range slices.AppendSeq(declared, maps.Values(implied)) {
		if x.has(Table, d.Name) {
			x.add(sqlFolder, d.Name, x.declarationText(x.queries.SQL.Explicit(ctx, d)))
		}
	}
	return cmp.Or(err, other, third)
}

func schemaText(name string) string { return "CREATE SCHEMA " + scalar.QuoteName(name) + ";\n" }

func (s *site) declarationText(d *sqltable.Definition) string {
	if d.Kind == sqltable.View {
		return withUnixLines(d.CreateView() + ";\n")
	}
	topic, _ := s.topics.Topic(d.Topic)
	if topic.Mirrored { // Kafka decides its partitions
		topic.Partitions = 0
	}
	return withUnixLines(d.CreateTable(topic.Partitions) + ";\n")
}

func (x *export) addQueries(ctx context.Context) error {
	all, err := x.queries.SQL.Queries(ctx)
	for _, q := range all {
		if !x.has(Query, q.Name) {
			continue
		}
		kind, text := x.queryText(ctx, q)
		folder, v := queryFolder, cmp.Or(q.Rebuild, q)
		if kind == MaterializedView {
			folder = sqlFolder
		}
		masked := statements.Masked(text)
		x.add(folder, q.Name, masked)
		if masked != text {
			x.warn(`the file of query %q has masks for the secrets of its webhook, so only this cluster accepts it; `+
				`"url_env" and "headers_env" take them from the variables in --webhook-env`, q.Name)
		}
		messages := x.queries.Status.InferredMessages(ctx, v)
		for _, topic := range slices.Sorted(maps.Keys(messages)) {
			x.warn("query %q reads topic %q as %s, which was inferred; a cluster without records chooses the first message "+
				`with the fields that the query names, unless it has the option "message"`, q.Name, topic, messages[topic])
		}
		if writer := inferredWriter(v); writer != "" {
			x.warn(`query %q reads columns of query %q whose types are inferred from its results, so it can be created `+
				`only after that query has results; declare them in "tables" of a spec`, q.Name, writer)
		}
	}
	return err
}

// queryText returns the definition of the newest version of a query. It is a statement if that gives the same spec, and
// if CREATE MATERIALIZED VIEW would get the name. Otherwise it is the spec as it was written.
func (s *site) queryText(ctx context.Context, q *catalogue.Query) (Kind, string) {
	v := cmp.Or(q.Rebuild, q)
	topic, isTopic := s.topics.Topic(q.Name)
	declared, _ := s.queries.Tables.Declaration(ctx, q.Name) // after an error, the spec is right too
	if statement, exact := statements.StatementOf(v); exact && v.Text == "" && declared == nil &&
		(!isTopic || q.WinsName(topic)) {
		return MaterializedView, withUnixLines(statement + ";\n")
	}
	if v.Text != "" {
		return Query, withUnixLines(strings.TrimRight(v.Text, "\r\n") + "\n")
	}
	return Query, indented(v.Spec)
}

// inferredWriter returns the first query whose columns a version has inferred, or "".
func inferredWriter(v *catalogue.Query) string {
	if v.SQL == nil {
		return ""
	}
	isInferred := func(c sqltable.Column) bool { return c.Inferred }
	for _, name := range slices.Sorted(maps.Keys(v.SQL.Tables)) {
		d := v.SQL.Tables[name]
		if d.Kind == sqltable.Query && (d.Sampled || slices.ContainsFunc(d.Columns, isInferred)) &&
			!declaresColumns(v, name) {
			return d.Name
		}
	}
	return ""
}

func (x *export) addTopics(ctx context.Context) error {
	for _, t := range x.topics.ListTopics() {
		if t.Mirrored && x.has(Topic, t.Name) {
			if err := x.addMirror(t); err != nil {
				return err
			}
		}
		if t.Internal || t.Source() != "" || !x.has(Topic, t.Name) {
			continue
		}
		if q, err := x.queries.SQL.Query(ctx, t.Name); err == nil && q.WinsName(t) && !q.WritesOwnName() {
			x.warn("topic %q is left out, because its name refers to an older query of the same name", t.Name)
			continue
		}
		text, err := x.topicText(t.Name)
		if err != nil {
			return err
		}
		x.add(topicFolder, t.Name, text)
	}
	return nil
}

func (x *export) addSubjects(ctx context.Context) error {
	names, err := x.subjects.Subjects(ctx, x.Prefix, registry.WithoutDeleted)
	copied := x.copiedSubjects()
	for _, name := range names {
		if !x.has(Subject, name) || copied(name) {
			continue
		}
		f, err := x.subjectFile(ctx, name)
		if err != nil {
			return err
		}
		x.add(subjectFolder, name, textOf(f))
		if last := len(f.Versions); last > 0 && f.Versions[last-1].Version != last {
			x.warn("versions of subject %q have been deleted, so the remaining versions get new numbers in another cluster",
				name)
		}
	}
	return err
}

func (x *export) addSources(context.Context) error {
	all, err := x.sources.List()
	for i := range all {
		if x.has(Source, all[i].Name) {
			x.add(sourceFolder, all[i].Name, indented(all[i].Spec))
		}
	}
	return err
}

// indented returns valid JSON as the text of a file.
func indented(value []byte) string {
	var b bytes.Buffer
	_ = json.Indent(&b, value, "", "  ") // it is valid
	return b.String() + "\n"
}

// textOf returns the text of the file for a value.
func textOf(value any) string {
	text, _ := codecs.MarshalJSON(value) // the types of this package can always be encoded
	return indented(text)
}

// withUnixLines makes a text independent of the system on which it was written or checked out.
func withUnixLines(text string) string { return strings.ReplaceAll(text, "\r\n", "\n") }
