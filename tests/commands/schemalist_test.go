package commands

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"leat/client"
)

// TestSchemaListPaginates checks that leat schema list fetches all pages of versions, and prints them unchanged.
func TestSchemaListPaginates(t *testing.T) {
	t.Parallel()
	const page = 1000
	for _, there := range []int{0, 1, page, 2*page + 3} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			offset, err := strconv.Atoi(r.URL.Query().Get("offset"))
			if err != nil || r.URL.Path != "/schemas" || r.URL.Query().Get("latestOnly") != "true" || r.URL.Query().Get("subjectPrefix") != "s" {
				t.Errorf("%s: %v", r.URL, err)
			}
			var versions []string
			for n := offset; n < min(there, offset+page); n++ {
				versions = append(versions, fmt.Sprintf(`{"subject":"s%d","version":1,"id":%d,"schema":"\"<&>\""}`, n, n+1))
			}
			_, _ = fmt.Fprintf(w, "[%s]", strings.Join(versions, ","))
		}))
		defer server.Close()
		got := leat(t, "", nil, "schema", "list", "s", "--server", server.URL, "-o", "json")
		var list []client.Schema
		if err := json.Unmarshal([]byte(got.out), &list); err != nil || got.exit != 0 || len(list) != there {
			t.Fatalf("%d of %d versions, %v, exit %d: %s", len(list), there, err, got.exit, got.err)
		}
		for n, v := range list {
			if v.Subject != fmt.Sprintf("s%d", n) || v.ID != uint32(n+1) || v.Text != `"<&>"` {
				t.Fatalf("version %d is %+v", n, v)
			}
		}
	}
}
