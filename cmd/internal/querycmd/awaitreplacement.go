package querycmd

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"leat/client"
	"leat/internal/tick"
)

// replacementPoll is the interval between two reads of the status during a replacement.
const replacementPoll = 250 * time.Millisecond

// awaitReplacement waits until the replacement that done has accepted takes over, and updates done. It does not send
// the spec again, because that would undo another client's change. A replacement that is paused is not waited for.
func awaitReplacement(ctx context.Context, queries client.Queries, done *client.Accepted) error {
	var awaited []byte // the spec, as the status has it
	for {
		q, err := queries.Get(ctx, done.Name)
		if err != nil {
			return err
		}
		newest := &q
		if q.Rebuild != nil {
			newest = q.Rebuild
		}
		switch {
		case awaited != nil && !bytes.Equal(awaited, newest.Spec):
			return errNotReplaced("another change has cancelled the replacement")
		case q.Rebuild == nil:
			done.Rebuilding = new(false)
			for _, w := range q.Warnings {
				if !slices.Contains(done.Warnings, w) {
					done.Warnings = append(done.Warnings, w)
				}
			}
			return nil
		case newest.State == "failed":
			return errNotReplaced(fmt.Sprint(newest.Error))
		case newest.State == "paused":
			return nil
		}
		awaited = newest.Spec
		if err := tick.Sleep(ctx, replacementPoll); err != nil {
			return err
		}
	}
}

func errNotReplaced(reason string) error {
	return &client.Error{Status: http.StatusConflict, Code: "not_replaceable", Message: reason}
}
