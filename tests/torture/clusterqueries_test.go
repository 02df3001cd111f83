package torture

import (
	"fmt"
	"net/http"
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
