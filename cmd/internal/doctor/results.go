package doctor

import (
	"context"
	"encoding/json"
	"fmt"

	"leat/internal/usertext"
	"leat/log/bus"
)

// checkResults warns if queries without a retention for their results use a large part of the disk.
func (d *Doctor) checkResults(ctx context.Context) []Finding {
	if d.Named || d.Settings.DataDir == "" || d.Settings.Results != (bus.Retention{}) {
		return nil // the server may use another disk, or has a retention for results
	}
	free, total, err := d.machine.space(d.Settings.DataDir)
	if err != nil {
		return nil // checkSpace reports this error
	}
	var list struct {
		Queries []resultsStatus `json:"queries"`
	}
	body, err := get(ctx, d.Client, "/queries")
	if err != nil || json.Unmarshal(body, &list) != nil {
		return nil // checkServer reports this error
	}
	var all, most int64
	var largest string
	for i := range list.Queries {
		q := &list.Queries[i]
		if q.Spec.Results.TTL != nil || q.Spec.Results.MaxBytes != nil {
			continue
		}
		bytes := q.Results + q.Late + q.Dead
		all += bytes
		if bytes > most {
			most, largest = bytes, q.Name
		}
	}
	if all < min(total/10, free/4) || all == 0 {
		return nil
	}
	return []Finding{{
		"results", statusWarn,
		fmt.Sprintf("queries keep %s MiB of rows without a bound, %q the most of them, and %s MiB are free",
			usertext.Thousands(all>>20), largest, usertext.Thousands(free>>20)),
		`give them "results" with a "ttl" or "max_bytes", or the node --results-ttl or --results-max-bytes`,
	}}
}

// resultsStatus is the part of the status of a query about its results.
type resultsStatus struct {
	Name    string `json:"name"`
	Results int64  `json:"results_bytes"`
	Late    int64  `json:"late_bytes"`
	Dead    int64  `json:"dead_letter_bytes"`
	Spec    struct {
		Results struct {
			TTL      any `json:"ttl"`
			MaxBytes any `json:"max_bytes"`
		} `json:"results"`
	} `json:"spec"`
}
