// Package files is the sink that writes rows to files of Parquet, NDJSON or CSV, in a folder or in a bucket of S3.
package files

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"leat/codecs"
	"leat/queries/sink"
	"leat/queries/spec"
)

// Kind describes the sinks to files.
var Kind = sink.Kind{
	Form: `{"files": PLACE, "path": FOLDER}`,
	Members: []sink.Member{
		{Name: "files", Doc: "the name of a [folder or S3 bucket](#places) in the node's `--files`", Value: `"${}"`},
		{Name: "path", Doc: "the folder within the place, such as `orders` or `shop/orders`; default: the name of the query",
			Value: `"${}"`},
		{Name: "format", Doc: "`\"parquet\"` (default), `\"ndjson\"` or `\"csv\"`"},
		{Name: "partition_by", Doc: "output fields that name [folders](#folders); at most 6",
			Value: `["${}"]`},
		{Name: "every",
			Doc:   "the longest time that a row waits before it is written to a file; default `\"5m\"`",
			Value: `"${5m}"`},
		{Name: "max_bytes", Doc: "files are written earlier when the waiting rows have this size as JSON; default 64 MiB, " +
			"at most 512 MiB", Value: "${1:67108864}"},
		{Name: "columns", Doc: "the [types](#declared-types) of output fields; the others are inferred",
			Value: `{ "${}": "float" }`},
		{Name: "compression", Doc: "`\"zstd\"`, `\"gzip\"`, `\"none\"`, or `\"snappy\"` for Parquet; default: Snappy for " +
			"Parquet, otherwise none", Value: `"${zstd}"`},
	},
	Read: readFiles,
}

// The formats of files, which are also their extensions.
const (
	formatParquet = "parquet"
	formatNDJSON  = "ndjson"
	formatCSV     = "csv"
)

const (
	defaultEvery, maxEvery         = 5 * time.Minute, 24 * time.Hour
	defaultFileBytes, maxFileBytes = 64 << 20, 512 << 20
	maxPartitionBy                 = 6
	maxPathBytes                   = 200
)

// Readers skip folders whose names begin with a dot or an underscore.
var (
	folderPath    = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_.=-]*(/[A-Za-z0-9][A-Za-z0-9_.=-]*)*$`)
	partitionName = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_]{0,39}$`)
)

// options are the members of a sink to files.
type options struct {
	place, path string // path is "" for the name of the query
	format      string
	compression string // "" = the default of the format
	columns     []codecs.TypeField
	partitionBy []string
	every       time.Duration
	maxBytes    int
}

func readFiles(r *spec.Reader, n *spec.Node) sink.Target {
	d := &options{format: formatParquet, every: defaultEvery, maxBytes: defaultFileBytes}
	var ok bool
	if d.place, ok = r.Text(n.Member("files")); ok && !placeName.MatchString(d.place) {
		r.Invalid(n.Member("files"),
			`"files" has to be the name of a place, like "lake" for a node with --files lake=s3://bucket`)
	}
	if m := n.Member("path"); m != nil {
		text, ok := r.Text(m)
		if d.path = strings.TrimSuffix(text, "/"); ok && (!folderPath.MatchString(d.path) || len(d.path) > maxPathBytes) {
			r.Invalid(m, `"path" has to be a folder within the place, like "orders" or "shop/orders": at most %d of the `+
				"characters A-Z a-z 0-9 . _ = - and /, with a letter or digit at the start of each name", maxPathBytes)
		}
	}
	if m := n.Member("format"); m != nil {
		if d.format, ok = r.Text(m); ok && d.format != formatParquet && d.format != formatNDJSON && d.format != formatCSV {
			r.Invalid(m, `the "format" of files has to be "parquet", "ndjson" or "csv"`)
		}
	}
	d.readLimits(r, n)
	t := sink.Target{Kind: "files", Name: strings.TrimSuffix(d.place+"/"+d.path, "/"), Options: d}
	t.InFiles, t.Parquet, t.Folder = true, d.format == formatParquet, d.path
	t.Needs = d.readPartitionBy(r, n.Member("partition_by"))
	t.Needs = append(t.Needs, d.readColumns(r, n.Member("columns"))...)
	t.Settings = map[string]any{"format": d.format, "every_ms": d.every.Milliseconds(), "max_bytes": d.maxBytes}
	t.Manner = " in " + d.format
	d.readCompression(r, n.Member("compression"))
	if d.compression != "" {
		t.Settings["compression"] = d.compression
		t.Manner += " (compression " + d.compression + ")"
	}
	t.Manner += ", every " + spec.FormatDuration(d.every.Milliseconds())
	if d.partitionBy != nil {
		t.Settings["partition_by"] = d.partitionBy
		t.Manner += ", in folders by " + strings.Join(d.partitionBy, "/")
	}
	return t
}

func (d *options) readLimits(r *spec.Reader, n *spec.Node) {
	if m := n.Member("every"); m != nil {
		ms, err := m.Value.Int(), error(nil)
		if m.Kind == codecs.String {
			ms, err = spec.ParseDuration(m.Value.Str)
		}
		if err != nil || m.Kind != codecs.Int && m.Kind != codecs.String || ms < 1 || ms > maxEvery.Milliseconds() {
			r.Invalid(m, `"every" has to be a duration like "30s" or "5m", from "1ms" to "24h"`)
		}
		d.every = time.Duration(ms) * time.Millisecond
	}
	if m := n.Member("max_bytes"); m != nil {
		if m.Kind != codecs.Int || m.Value.Int() < 1 || m.Value.Int() > maxFileBytes {
			r.Invalid(m, `"max_bytes" has to be a number of bytes from 1 to %d`, maxFileBytes)
		}
		d.maxBytes = int(m.Value.Int())
	}
}

func (d *options) readCompression(r *spec.Reader, n *spec.Node) {
	if n == nil {
		return
	}
	name, ok := r.Text(n)
	if ok && name != "zstd" && name != "gzip" && name != "none" && (name != "snappy" || d.format != formatParquet) {
		r.Invalid(n, `"compression" has to be "zstd", "gzip" or "none", or "snappy" for Parquet`)
	}
	d.compression = name
}

// extension returns the end of the names of the files. Parquet compresses its pages, and not the whole file.
func (d *options) extension() string {
	if d.format == formatParquet {
		return ".parquet"
	}
	return "." + d.format + map[string]string{"zstd": ".zst", "gzip": ".gz"}[d.compression]
}

// readColumns reads the declared types, and returns a node with the name of each member as its value.
func (d *options) readColumns(r *spec.Reader, n *spec.Node) (members []*spec.Node) {
	switch {
	case n == nil:
		return nil
	case n.Kind != codecs.Object:
		r.Invalid(n, `"columns" has to map output fields to types, like {"price": "float"}`)
		return nil
	case d.format == formatNDJSON:
		r.Invalid(n, `"columns" applies only to Parquet and CSV: NDJSON stores the rows unchanged`)
		return nil
	}
	for _, m := range n.Children {
		if slices.ContainsFunc(d.columns, func(c codecs.TypeField) bool { return strings.EqualFold(c.Name, m.Name) }) {
			r.Invalid(m, `"columns" has %q twice: readers of files ignore the case of names`, m.Name)
		}
		name := *m
		name.Value = codecs.StringValue(m.Name)
		d.columns, members = append(d.columns, codecs.TypeField{Name: m.Name, Type: r.Type(m)}), append(members, &name)
	}
	return members
}

// readPartitionBy reads a name or a list of names, and returns their nodes.
func (d *options) readPartitionBy(r *spec.Reader, n *spec.Node) (members []*spec.Node) {
	if n == nil {
		return nil
	}
	list := []*spec.Node{n}
	if n.Kind == codecs.Array {
		list = n.Children
	}
	if len(list) > maxPartitionBy {
		r.Invalid(n, `"partition_by" can have at most %d fields`, maxPartitionBy)
		return nil
	}
	for _, m := range list {
		name, ok := r.Text(m)
		switch {
		case !ok:
		case !partitionName.MatchString(name):
			r.Invalid(m, `"partition_by" takes fields of the output row whose names have up to 40 letters, digits and _, `+
				`and begin with a letter: give %q such a name in "select"`, name)
		case slices.ContainsFunc(d.partitionBy, func(other string) bool { return strings.EqualFold(name, other) }):
			r.Invalid(m, `"partition_by" has %q twice`, name)
		default:
			d.partitionBy, members = append(d.partitionBy, name), append(members, m)
		}
	}
	return members
}
