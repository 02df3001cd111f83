package sqltable

import (
	"leat/dataflow"
	"leat/internal/feature"
)

// Features returns the features that the cluster needs to read the table.
func (d *Definition) Features() (needed []feature.Feature) {
	need := func(f feature.Feature, used bool) {
		if used {
			needed = append(needed, f)
		}
	}
	need(feature.RecordOptions, d.HasRecordOptions())
	need(feature.MaxDelay, d.Options["max_delay"] != nil)
	need(feature.MessageChoice, d.Options["message"] != nil)
	need(feature.RecordType, d.readsRecordType())
	for _, part := range d.RecordParts() {
		need(feature.DecodedKeys, part.DecodesKeys())
		need(feature.AppendTime, part.Of == dataflow.AppendTime)
	}
	return needed
}
