package sourcecmd

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"leat/client"
	"leat/cmd/internal/cli"
)

// sourceFlags are the flags that choose the tables of a source and their columns, or its topics in Kafka.
type sourceFlags struct {
	add, remove      []string
	schemas, except  []string
	columns, exclude []string // the values of --columns and --exclude, each of the form TABLE=COLUMN,...
	insertOnly       []string
	start            string
}

// register adds the flags other than --add and --remove to a command.
func (f *sourceFlags) register(c *cobra.Command) {
	flag := func(values *[]string, name, usage string) { c.Flags().StringArrayVar(values, name, nil, usage) }
	flag(&f.schemas, "schema", "schema to follow with all of its tables, including later ones; can be repeated")
	flag(&f.except, "except", "table to leave out of --schema, where * stands for any text; can be repeated")
	flag(&f.columns, "columns", "TABLE=COLUMN,... follows only these columns; once for each table")
	flag(&f.exclude, "exclude", "TABLE=COLUMN,... leaves out these columns; once for each table")
	flag(&f.insertOnly, "insert-only", "table whose rows are never updated or deleted; can be repeated")
	c.Flags().StringVar(&f.start, "start", "", "where new topics of Kafka begin: earliest (default), latest or a time")
}

func (f *sourceFlags) given() bool {
	return len(f.add)+len(f.remove) > 0 || f.start != "" || f.needPostgres()
}

func (f *sourceFlags) needPostgres() bool {
	return len(slices.Concat(f.schemas, f.except, f.columns, f.exclude, f.insertOnly)) > 0
}

func errStartNeedsKafka(connection string) error {
	return cli.Usagef("--start is for topics of Kafka, and %s is not a connection to Kafka", connection)
}

// newSpec returns the JSON spec of a new source. fromArgs holds the command's arguments in the form of a Postgres spec;
// newSpec converts it if the connection turns out to be to Kafka. kind is the value of --kind.
func (f *sourceFlags) newSpec(ctx context.Context, c *client.Client, fromArgs client.SourceSpec,
	kind string) ([]byte, error) {
	spec, err := f.apply(fromArgs, nil) // report invalid flags before contacting the server
	if err == nil {
		kind, err = connectionKind(ctx, c, fromArgs.Postgres, kind)
	}
	switch {
	case err != nil:
		return nil, err
	case kind == postgresKind && f.start != "":
		return nil, errStartNeedsKafka(fromArgs.Postgres)
	case kind == postgresKind:
		return spec, nil
	case fromArgs.Publication != "":
		return nil, cli.Usagef("%s is a connection to Kafka, and --publication is for Postgres", fromArgs.Postgres)
	}
	for _, t := range fromArgs.Tables {
		f.add = append(f.add, t.Table)
	}
	return f.applyToKafka(client.KafkaSourceSpec{Name: fromArgs.Name, Kafka: fromArgs.Postgres})
}

// editedSpec returns the spec of a source with the changes that the flags ask for.
func (f *sourceFlags) editedSpec(source *client.Source) ([]byte, error) {
	if source.Kind == kafkaKind {
		var spec client.KafkaSourceSpec
		if err := json.Unmarshal(source.Spec, &spec); err != nil {
			return nil, fmt.Errorf("read the spec: %w", err)
		}
		return f.applyToKafka(spec)
	}
	if f.start != "" {
		return nil, errStartNeedsKafka(source.Connection)
	}
	var spec client.SourceSpec
	if err := json.Unmarshal(source.Spec, &spec); err != nil {
		return nil, fmt.Errorf("read the spec: %w", err)
	}
	return f.apply(spec, source.Tables)
}

// tableDraft is one database table of a source while the source's spec is being edited.
type tableDraft struct {
	client.SourceTableSpec
	status client.SourceTable // the table's current status; the zero value if the table is being added
	listed bool               // the table is listed explicitly in the spec's "tables"
}

// findRenamed is like findDraft, but also finds a renamed table by its new name.
func findRenamed(tables []tableDraft, source, name string) int {
	if i := findDraft(tables, source, name); i >= 0 || name == "" {
		return i
	}
	return slices.IndexFunc(tables, func(t tableDraft) bool {
		return t.status.RenamedTo == name || t.status.RenamedTo == "public."+name
	})
}

// findDraft returns the index of the named table in tables, or -1. name may be the table's name in the spec or in the
// source's status, or the name of its topic.
func findDraft(tables []tableDraft, source, name string) int {
	for _, is := range []func(tableDraft) bool{
		func(t tableDraft) bool { return t.Table == name },
		func(t tableDraft) bool { return t.status.Name == name || t.status.Topic == name },
		func(t tableDraft) bool { return !t.listed && t.status.Topic == source+"."+name },
	} {
		if i := slices.IndexFunc(tables, is); i >= 0 {
			return i
		}
	}
	return -1
}

// apply returns the JSON of a spec with the changes that the flags ask for. status lists the source's current tables,
// and is nil for a new source.
func (f *sourceFlags) apply(spec client.SourceSpec, status []client.SourceTable) ([]byte, error) {
	tables := make([]tableDraft, max(len(spec.Tables), len(status)))
	for i, t := range status {
		tables[i].Table, tables[i].status = t.Name, t
	}
	for i, t := range spec.Tables {
		tables[i].SourceTableSpec, tables[i].listed = t, true
	}
	spec.Schemas, spec.Except = appendNew(spec.Schemas, f.schemas...), appendNew(spec.Except, f.except...)
	for _, name := range appendNew(nil, f.remove...) {
		i := findRenamed(tables, spec.Name, name)
		if i < 0 {
			return nil, errNoTable(spec.Name, name)
		}
		t := tables[i].status
		// The source follows whole Postgres schemas, so exclude the table, or it would be added again.
		if len(spec.Schemas) > 0 {
			spec.Except = appendNew(spec.Except, t.Name, t.RenamedTo)
		}
		tables = slices.Delete(tables, i, i+1)
	}
	for _, name := range f.add {
		if findDraft(tables, spec.Name, name) < 0 {
			tables = append(tables, tableDraft{SourceTableSpec: client.SourceTableSpec{Table: name}, listed: true})
		}
	}
	tables, err := f.setOptions(&spec, tables)
	if err != nil {
		return nil, err
	}
	spec.Tables = nil
	for _, t := range tables {
		if t.listed {
			spec.Tables = append(spec.Tables, t.SourceTableSpec)
		}
	}
	return json.Marshal(spec)
}

// setOptions applies --columns, --exclude and --insert-only. If a table is included only because the source follows its
// whole Postgres schema, setOptions adds the table to the spec's "tables" to hold these options.
func (f *sourceFlags) setOptions(spec *client.SourceSpec, tables []tableDraft) ([]tableDraft, error) {
	for _, option := range []struct {
		flag   string
		values []string
		set    func(t *tableDraft, columns []string)
	}{
		{"columns", f.columns, func(t *tableDraft, columns []string) { t.Columns = appendNew(t.Columns, columns...) }},
		{"exclude", f.exclude, func(t *tableDraft, columns []string) { t.Exclude = appendNew(t.Exclude, columns...) }},
		{"", f.insertOnly, func(t *tableDraft, _ []string) { t.InsertOnly = true }},
	} {
		for _, name := range option.values {
			var columns string
			if option.flag != "" {
				if name, columns, _ = strings.Cut(name, "="); strings.Trim(columns, ",") == "" {
					return nil, cli.Usagef("--%s takes a table and its columns, as in --%[1]s users=id,name", option.flag)
				}
			}
			i := findRenamed(tables, spec.Name, name)
			if i < 0 && len(spec.Schemas) == 0 {
				return nil, errNoTable(spec.Name, name)
			}
			if i < 0 {
				i, tables = len(tables), append(tables, tableDraft{SourceTableSpec: client.SourceTableSpec{Table: name}})
			}
			t := &tables[i]
			if !t.listed && t.status.RenamedTo != "" {
				t.Table, t.As = t.status.RenamedTo, strings.TrimPrefix(t.status.Topic, spec.Name+".")
			}
			t.listed = true
			option.set(t, strings.Split(columns, ","))
		}
	}
	return tables, nil
}

// appendNew appends the names that are not empty, and not in the list yet.
func appendNew(list []string, names ...string) []string {
	for _, name := range names {
		if name != "" && !slices.Contains(list, name) {
			list = append(list, name)
		}
	}
	return list
}

func errNoTable(source, name string) error {
	return &cli.Error{Exit: cli.ExitNotFound, Code: "unknown_table", Text: fmt.Sprintf(
		"source %s has no table %q; %q lists its tables", source, name, "leat source show "+source)}
}
