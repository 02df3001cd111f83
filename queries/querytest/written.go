package querytest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
)

// Written has the rows in the logs of a query.
type Written struct{ Results, Late, DeadLetters []json.RawMessage }

// WrittenBy reads the logs of a query.
func WrittenBy(logs bus.TopicReader, id string) (w Written, err error) {
	var failed [3]error
	w.Results, failed[0] = Collect(logs, output.Results.Topic(id))
	w.Late, failed[1] = Collect(logs, output.Late.Topic(id))
	w.DeadLetters, failed[2] = Collect(logs, output.Dead.Topic(id))
	return w, errors.Join(failed[:]...)
}

// Collect reads all rows of a log.
func Collect(logs bus.TopicReader, topic string) (rows []json.RawMessage, err error) {
	p, err := logs.Partition(topic, 0)
	if err != nil {
		return nil, fmt.Errorf("look at %s: %w", topic, err)
	}
	var buf []byte
	_, err = output.Scan(logs, topic, p.First, p.Next, 0, &buf, func(_ log.Offset, values, _ [][]byte) {
		for _, v := range values {
			rows = append(rows, bytes.Clone(v))
		}
	})
	return rows, err
}
