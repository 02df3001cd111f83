package torture

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"testing"

	"leat/internal/testenv"
)

// ask starts a query.
func ask(t *testing.T, c *client, name, question string) {
	t.Helper()
	testenv.Succeeds(t, "query "+name+" is started", func() error {
		if a := c.call(t.Context(), http.MethodPost, "/queries", nil, fmt.Sprintf(`{"name":%q,%s}`, name, question)); a.status != http.StatusCreated && a.status != http.StatusOK {
			return fmt.Errorf("%d %s, %w", a.status, a.body, a.err)
		}
		return nil
	})
}

// recordOnce appends a record once.
func recordOnce(t *testing.T, c *client, topic string, id int, at int64, user string) {
	t.Helper()
	testenv.Succeeds(t, "a record is acknowledged", func() error {
		a := c.call(t.Context(), http.MethodPost, "/broker/topics/"+topic+"/produce", url.Values{"idempotency_key": {fmt.Sprint("k", id)}},
			fmt.Sprintf(`{"id":%d,"at":%d,"user":%q}`, id, at, user))
		if o, err := a.result(); o != done {
			return fmt.Errorf("not acknowledged: %d %.300s, %w", a.status, a.body, errors.Join(a.err, err))
		}
		return nil
	})
}
