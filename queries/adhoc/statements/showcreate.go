package statements

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"strings"

	"leat/codecs"
	"leat/internal/howto"
	"leat/internal/usertext"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltext"
	"leat/queries/sql/sqltype"
	"leat/queries/stored/catalogue"
)

func showCreateColumns() []Column {
	text := sqltype.Of(sqltype.Text)
	return []Column{{"name", "name", text}, {"create_sql", "create_sql", text}}
}

// showCreate executes SHOW CREATE.
func (e *execution) showCreate(ctx context.Context, c *sql.ShowCreate) error {
	name, text, err := e.statementOf(ctx, c)
	if err != nil {
		return sqlstate.At(err, c.At)
	}
	if err := e.to.Columns(showCreateColumns()); err != nil {
		return err
	}
	return e.to.Row([]codecs.Value{codecs.StringValue(name), codecs.StringValue(text)})
}

func (e *execution) statementOf(ctx context.Context, c *sql.ShowCreate) (name, text string, _ error) {
	o, err := e.existing(ctx, c.Object, c.Kind, "SHOW CREATE")
	if c.Kind == sql.KindTable && hasState(err, sqlstate.UndefinedTable) {
		return e.statementOfTopic(ctx, c.Object)
	}
	if err != nil {
		return "", "", err
	}
	if o.kind == sql.KindMaterializedView {
		text, err = e.statementOfQuery(ctx, o.name)
		return o.name, text, err
	}
	d, err := e.queries.Tables.Declaration(ctx, o.name)
	if d == nil {
		return "", "", cmp.Or(err, error(sqltable.Unknown(o.name, nil)))
	}
	return d.Name, e.statementOfDeclared(ctx, d), nil
}

func (e *execution) statementOfDeclared(ctx context.Context, d *sqltable.Definition) string {
	if d.Kind == sqltable.View {
		return e.queries.SQL.Explicit(ctx, d).CreateView()
	}
	topic, _ := e.config.Log.Topic(d.Topic)
	return d.CreateTable(topic.Partitions)
}

// statementOfTopic returns the statement that declares the columns which a topic has now.
func (e *execution) statementOfTopic(ctx context.Context, o sql.Object) (name, text string, err error) {
	if o, err = e.locate(ctx, o); err != nil {
		return "", "", err
	}
	d, err := e.queries.SQL.Resolve(ctx, sqltable.Request{Name: sqltable.NameOf(o.Name)})
	if err != nil {
		return "", "", err
	}
	if d.Kind != sqltable.Topic {
		return "", "", sqlstate.Errorf(sqlstate.WrongObjectType, "%q belongs to a %s, and no statement creates it", d.Name,
			d.Kind).WithHint(`information_schema.columns lists its columns, and %s the sources.`, howto.ListSources)
	}
	e.notify("this topic was not declared with CREATE TABLE, so the columns come from its schema or its newest records")
	topic, _ := e.config.Log.Topic(d.Topic)
	return d.Name, d.CreateTable(topic.Partitions), nil
}

func (e *execution) statementOfQuery(ctx context.Context, name string) (string, error) {
	q, err := e.queries.SQL.Query(ctx, name)
	if err != nil {
		return "", err
	}
	v := cmp.Or(q.Rebuild, q)
	if v.Sinks != nil || v.Unreadable != nil { // dashboards need not know where else the rows go
		if _, err := e.queries.SQL.Query(Limited(ctx, e.definer), name); err != nil {
			return "", err
		}
	}
	text, _ := statementOfSpec(v.Name, spec.Masked(v.Spec))
	if text == "" {
		return "", sqlstate.Errorf(sqlstate.WrongObjectType, "query %q is not written in SQL", name).
			WithHint("%s shows its spec.", howto.ShowSpec.For(name))
	}
	return text, nil
}

// StatementOf returns the CREATE MATERIALIZED VIEW for a version of a query, or "" if its spec has no "sql". exact says
// that the statement gives the very same spec. The statement has the secrets of the spec, see Masked.
func StatementOf(v *catalogue.Query) (statement string, exact bool) {
	return statementOfSpec(v.Name, v.Spec)
}

// Masked is spec.Masked for the text of a definition, which is a spec or a statement.
func Masked(text string) string {
	if json.Valid(usertext.PlainJSON([]byte(text))) {
		return string(spec.Masked([]byte(text)))
	}
	list, _ := sql.Parse(text) // other texts, such as schemas, have no statements
	for _, s := range list {
		c, isView := s.Command.(*sql.CreateView)
		if !isView {
			continue
		}
		name := sqltable.NameOf(c.Name)
		body, _, _ := specOf(c, name, c.Text) // an option that is refused leaves no body
		if masked := spec.Masked(body); !bytes.Equal(masked, body) {
			statement, _ := statementOfSpec(name, masked)
			text = strings.Replace(text, s.Text, statement, 1)
		}
	}
	return text
}

func statementOfSpec(name string, body []byte) (statement string, exact bool) {
	var members map[string]json.RawMessage
	text := spec.SQLOf(body)
	if text == "" || json.Unmarshal(body, &members) != nil {
		return "", false
	}
	maps.DeleteFunc(members, func(name string, value json.RawMessage) bool {
		return name == "name" || name == "sql" || string(value) == "null"
	})
	text, columns := withoutColumnNames(sqltext.Bare(text))
	statement = sqltable.CreateMaterializedView(name, columns, members, text)
	list, err := sql.Parse(statement)
	if err != nil {
		return statement, false
	}
	c := list[0].Command.(*sql.CreateView)
	again, _, err := specOf(c, name, c.Text)
	return statement, err == nil && spec.Differences(again, body) == nil
}

// withoutColumnNames reverses withColumnNames. It returns any other SELECT as it is, without names.
func withoutColumnNames(text string) (inner string, names []string) {
	end := strings.LastIndex(text, afterRenamed)
	if end < 0 || !strings.HasPrefix(text, beforeRenamed) {
		return text, nil
	}
	inner = text[len(beforeRenamed):end]
	for t := range sqltext.Tokens(text, end+len(afterRenamed)) {
		if parts, _ := scalar.SplitName(t.Text); parts != nil {
			names = append(names, parts[0])
		}
	}
	if _, err := sql.ParseSelect(inner); err != nil || withColumnNames(inner, names) != text {
		return text, nil
	}
	return inner, names
}
