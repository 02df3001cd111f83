package oracle

import (
	"errors"
	"fmt"
)

// queryNode is a node that runs queries.
type queryNode interface {
	createTopic(name string, partitions int) error
	produce(topic string, partition int, records []Record) error
	// expire deletes the records before an offset.
	expire(topic string, partition, before int) error
	// create returns errRefused for an invalid spec.
	create(spec []byte) error
	// change gives a query another spec, waits until that has taken over, and returns the method. Its refusals are
	// errRefused, errIncompatible, errBreaksReader and errLoss.
	change(name string, call changeCall, spec []byte) (method string, err error)
	setPaused(name string, paused bool) error
	// await calls check until it returns nil, and returns the last error if that takes too long.
	await(check func() error) error
	// status returns an error unless the query is running, and no other version is on its way.
	status(name string) (queryStatus, error)
	// hasReleased returns an error unless all steps have emitted what a watermark of the results releases.
	hasReleased(name string, watermark int64) error
	results(name string) ([]result, error)
	// view returns the latest row of each group.
	view(name string) ([]string, error)
	records(topic string) (keys, values []string, err error)
}

type queryStatus struct {
	in, late, dead int64
	resultsFrom    int64
}

// changeCall is a PUT of a query.
type changeCall struct {
	state     string // "keep", "replace", or "" for the node's choice
	allowLoss bool
	// meanwhile is called once after the change has been stored, at any step of a replacement or after it. It may be nil.
	meanwhile func() error
}

func (c changeCall) String() string {
	return fmt.Sprintf("state=%s&allow_loss=%t", c.state, c.allowLoss)
}

// The methods of a change.
const (
	unchanged = "none"
	byEdit    = "edit"
	byReplace = "replace"
)

var (
	errIncompatible = errors.New("the query cannot keep its state")
	errBreaksReader = errors.New("a reader cannot keep its state")
	errLoss         = errors.New("rows would be lost or repeated")
)

// refusalOf wraps an error with a code as queryNode.change describes.
func refusalOf(code string, err error) error {
	switch code {
	case "invalid_query":
		return fmt.Errorf("%w: %w", errRefused, err)
	case "state_incompatible":
		return fmt.Errorf("%w: %w", errIncompatible, err)
	case "query_has_readers":
		return fmt.Errorf("%w: %w", errBreaksReader, err)
	case "rows_lost":
		return fmt.Errorf("%w: %w", errLoss, err)
	}
	return err
}
