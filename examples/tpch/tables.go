// Package tpch has questions that are derived from TPC-H, and generates rows and changes for their eight tables.
package tpch

import (
	"fmt"
	"strconv"
	"strings"
)

// Type is the type of a column, named as in SQL.
type Type string

// The types of columns.
const (
	Integer Type = "integer"
	Decimal Type = "numeric(15, 2)"
	Text    Type = "text"
	Date    Type = "date" // in records a text like "1995-03-15"
)

// Column is a column of a table. It has no nulls.
type Column struct {
	Name string
	Type Type
}

// Table describes a table, and the topic of the same name.
type Table struct {
	Name    string
	Columns []Column
	KeySize int // the key is this many columns from the first
}

// Row has a value for each column of its table, as text without quotes.
type Row []string

// Tables returns the tables, with the columns that the questions use.
func Tables() []Table {
	return []Table{
		{"region", []Column{{"r_regionkey", Integer}, {"r_name", Text}}, 1},
		{"nation", []Column{{"n_nationkey", Integer}, {"n_name", Text}, {"n_regionkey", Integer}}, 1},
		{"supplier", []Column{
			{"s_suppkey", Integer}, {"s_name", Text}, {"s_address", Text}, {"s_nationkey", Integer}, {"s_phone", Text},
			{"s_acctbal", Decimal}, {"s_comment", Text},
		}, 1},
		{"customer", []Column{
			{"c_custkey", Integer}, {"c_name", Text}, {"c_address", Text}, {"c_nationkey", Integer}, {"c_phone", Text},
			{"c_acctbal", Decimal}, {"c_mktsegment", Text}, {"c_comment", Text},
		}, 1},
		{"part", []Column{
			{"p_partkey", Integer}, {"p_name", Text}, {"p_mfgr", Text}, {"p_brand", Text}, {"p_type", Text},
			{"p_size", Integer}, {"p_container", Text},
		}, 1},
		{"partsupp", []Column{
			{"ps_partkey", Integer}, {"ps_suppkey", Integer}, {"ps_availqty", Integer}, {"ps_supplycost", Decimal},
		}, 2},
		{"orders", []Column{
			{"o_orderkey", Integer}, {"o_custkey", Integer}, {"o_orderstatus", Text}, {"o_totalprice", Decimal},
			{"o_orderdate", Date}, {"o_orderpriority", Text}, {"o_shippriority", Integer}, {"o_comment", Text},
		}, 1},
		{"lineitem", []Column{
			{"l_orderkey", Integer}, {"l_linenumber", Integer}, {"l_partkey", Integer}, {"l_suppkey", Integer},
			{"l_quantity", Decimal}, {"l_extendedprice", Decimal}, {"l_discount", Decimal}, {"l_tax", Decimal},
			{"l_returnflag", Text}, {"l_linestatus", Text}, {"l_shipdate", Date}, {"l_commitdate", Date},
			{"l_receiptdate", Date}, {"l_shipinstruct", Text}, {"l_shipmode", Text},
		}, 2},
	}
}

// Schema returns the Avro schema of the rows. With it, queries read money as decimals and not as floats.
func (t Table) Schema() string {
	var fields []string
	for _, c := range t.Columns {
		avro := `"string"`
		switch c.Type {
		case Integer:
			avro = `"int"`
		case Decimal:
			avro = `{"type": "bytes", "logicalType": "decimal", "precision": 15, "scale": 2}`
		}
		fields = append(fields, fmt.Sprintf(`  {"name": %q, "type": %s}`, c.Name, avro))
	}
	return fmt.Sprintf("{\"type\": \"record\", \"name\": %q, \"fields\": [\n%s]}\n", t.Name, strings.Join(fields, ",\n"))
}

// JSON returns a row as an object. The row may also be the key alone.
func (t Table) JSON(r Row) string {
	members := make([]string, len(r))
	for i, value := range r {
		if c := t.Columns[i]; c.Type == Text || c.Type == Date {
			value = strconv.Quote(value)
		}
		members[i] = `"` + t.Columns[i].Name + `":` + value
	}
	return "{" + strings.Join(members, ",") + "}"
}
