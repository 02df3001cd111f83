package keys

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"leat/tests/history"
	"leat/tests/sim"
)

// streamTime is the time after which the next change ends a connection.
const streamTime = 300 * time.Millisecond

// watcher follows a namespace, and resumes at another node after each connection.
type watcher struct {
	cluster *sim.Cluster
	watches []*history.Watch // a new one begins when a node no longer has the changes to resume from
	current *history.Watch   // the last one, or nil if that cannot be resumed
}

func (w *watcher) step(c *sim.Client) error {
	if w.current == nil {
		var list struct{ Version int64 }
		if err := c.Call("GET", "/kv/"+watched, "").Decode(&list); err != nil {
			return err
		}
		w.current = &history.Watch{Namespace: watched, After: list.Version, Through: list.Version}
		w.watches = append(w.watches, w.current)
	}
	defer c.FailOver()
	response, err := c.HTTP.Get(fmt.Sprintf("%s/kv/%s?watch=1&after=%d", c.Node().URL(), watched, w.current.Through))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	err = w.read(response.Body)
	if s := response.StatusCode; s != http.StatusOK && s != http.StatusGone && s != http.StatusServiceUnavailable {
		w.cluster.Fatalf("a watch has the status %d: %v", s, err)
	}
	return err
}

func (w *watcher) read(stream io.Reader) error {
	for began, lines := time.Now(), json.NewDecoder(stream); ; {
		var line struct {
			history.Change
			Error, Message string
		}
		if err := lines.Decode(&line); err != nil {
			return err
		}
		if line.Error == "changes_gone" {
			w.current = nil
		}
		if line.Error != "" {
			return fmt.Errorf("%s: %s", line.Error, line.Message)
		}
		if line.Key != "" {
			w.current.Changes, w.current.Through = append(w.current.Changes, line.Change), line.Cas
			if time.Since(began) > streamTime {
				return nil
			}
		}
	}
}

// compare returns an error unless the last change of each key in the last watch has led to its present version.
func (w *watcher) compare(versions map[string]int64) error {
	if w.current == nil {
		return errors.New("the watch has to begin again")
	}
	last := make(map[string]history.Change)
	for _, change := range w.current.Changes {
		last[watched+"/"+change.Key] = change
	}
	for key, change := range last {
		if change.Deleted {
			change.Cas = 0
		}
		if change.Cas != versions[key] {
			return fmt.Errorf("%s has version %d, and version %d in the watch", key, versions[key], change.Cas)
		}
	}
	return nil
}
