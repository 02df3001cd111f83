package sqltable

import (
	"maps"
	"slices"

	"leat/codecs"
	"leat/queries/sql"
)

// HasTimeUnits reports whether a table states the unit of an integer time. A unit in the field "tables" of the spec is
// known only to a result of Catalog.Pins, and not to pins that have been decoded. p may be nil.
func (p *Pins) HasTimeUnits() bool {
	if p == nil {
		return false
	}
	return p.hasGivenUnits || slices.ContainsFunc(slices.Collect(maps.Values(p.Tables)), (*Definition).hasUnits)
}

// unitOf returns the stated unit of an integer column that counts the time since 1970.
func (d *Definition) unitOf(c *Column) codecs.TimeUnit {
	if !c.Type.IsInteger() {
		return codecs.UnstatedUnit
	}
	name := d.TimeUnits[c.member()]
	if c == d.TimeColumn() {
		name = d.Option("event_time_unit")
	}
	unit, _ := codecs.ParseTimeUnit(name)
	return unit
}

// hasUnits reports whether addUnits may change the table.
func (d *Definition) hasUnits() bool {
	return d.Options["event_time_unit"] != nil || len(d.TimeUnits) > 0
}

// addUnits completes a table with the units of its integer times, and with the event time among them.
func (d *Definition) addUnits(t *sql.Table) {
	if !d.hasUnits() {
		return
	}
	for i := range d.Columns {
		c := &d.Columns[i]
		unit := d.unitOf(c)
		if unit != codecs.UnstatedUnit && (c == d.TimeColumn() || c.member() == d.CountedTime) {
			t.EventTime = c.Name
		}
		if unit != codecs.Milliseconds {
			t.Columns[i].Unit = unit
		}
	}
}
