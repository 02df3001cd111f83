package protocols

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
)

// TestRetriesAfterNewPartitions: a retry is a duplicate although its keys now choose other partitions.
func TestRetriesAfterNewPartitions(t *testing.T) {
	t.Parallel()
	url := startKafka(t, t.TempDir(), 0).URL
	call := func(method, path, body string) string {
		t.Helper()
		req, _ := http.NewRequestWithContext(t.Context(), method, url+"/broker/topics"+path, strings.NewReader(body))
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		answer, _ := io.ReadAll(resp.Body)
		if resp.StatusCode != http.StatusOK {
			t.Fatalf("%s %s: %s", method, path, answer)
		}
		return string(answer)
	}
	var lines string
	for i := range 20 {
		lines += fmt.Sprintf(`{"key":"k%d","value":%[1]d}`+"\n", i)
	}
	call("POST", "", `{"name":"t","partitions":2}`)
	for round, partitions := range []int{3, 7, 8} {
		for made := range round + 1 {
			calls := map[string]string{fmt.Sprint("produce-ndjson?envelope=1&idempotency_key=e", made): lines}
			for i := range 6 {
				calls[fmt.Sprintf("produce?idempotency_key=a%d-%d", made, i)] = "{}"
				calls[fmt.Sprintf("produce?idempotency_key=b%d-%d&key=k%[2]d", made, i)] = "{}"
			}
			for path, body := range calls {
				if answer := call("POST", "/t/"+path, body); strings.Contains(answer, `"duplicate":true`) != (made < round) {
					t.Errorf("round %d, %s: %s", round, path, answer)
				}
			}
		}
		call("PATCH", "/t", fmt.Sprintf(`{"partitions":%d}`, partitions))
	}
}
