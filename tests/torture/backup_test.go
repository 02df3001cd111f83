package torture

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os/exec"
	"testing"

	"leat/tests/nodetest"
)

// backUp runs leat backup.
func backUp(args ...string) error {
	path, err := nodetest.Released.Path()
	if err != nil {
		return err
	}
	if out, err := exec.Command(path, append([]string{"backup"}, args...)...).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// idsOf reads the numbers of the records of a topic with one partition.
func idsOf(t *testing.T, c *client, topic string) (ids []int) {
	t.Helper()
	a := c.must(t, http.MethodGet, "/broker/consume/"+topic+"/check/0", url.Values{"offset": {"0"}, "limit": {"1000"}}, "")
	var page struct {
		Messages []struct {
			Value string `json:"value"`
		} `json:"messages"`
	}
	if err := a.read(&page); err != nil {
		t.Fatal(err)
	}
	for _, m := range page.Messages {
		var record struct {
			ID int `json:"id"`
		}
		if err := json.Unmarshal([]byte(m.Value), &record); err != nil {
			t.Fatal(err)
		}
		ids = append(ids, record.ID)
	}
	return ids
}
