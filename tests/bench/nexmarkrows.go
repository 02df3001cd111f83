//go:build linux

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// updatedBy returns the member that identifies the rows of a Nexmark query that updates them, else "".
func updatedBy(query string) string {
	return map[string]string{"q4": "category", "q6": "seller"}[query]
}

// members are those of a result row. All numbers are floats, so that their notation does not matter.
type members = map[string]any

// sameResults returns an error unless both engines have the same rows, in any order. Of updated rows, the last versions
// are compared. The windows of q12 depend on when the events arrive, so the totals of each bidder are compared.
func sameResults(query string, leat []json.RawMessage, flink [][]byte) error {
	ours, err1 := parseRows(leat)
	theirs, err2 := parseRows(flink)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	if query == "q12" {
		ours, theirs = bidsOfBidders(ours), bidsOfBidders(theirs)
	}
	key := updatedBy(query)
	if key != "" {
		ours = lastVersions(ours, key)
	}
	if len(ours) == 0 {
		return errors.New("there are no rows to compare")
	}
	surplus := map[string]int{} // how many times more Leat has a row than Flink
	for _, row := range ours {
		surplus[canonical(row)]++
	}
	for _, row := range theirs {
		switch {
		case key == "":
			surplus[canonical(row)]--
		case row["op"] == "d": // in Debezium's format, Flink writes an update as a deletion and a creation
			surplus[canonical(row["before"])]++
		default:
			surplus[canonical(row["after"])]--
		}
	}
	maps.DeleteFunc(surplus, func(_ string, times int) bool { return times == 0 })
	if len(surplus) == 0 {
		return nil
	}
	first := slices.Min(slices.Collect(maps.Keys(surplus)))
	return fmt.Errorf("%d rows differ, and Leat has %d in all; %s has this one more often: %s", len(surplus), len(ours),
		map[bool]string{true: "Leat", false: "Flink"}[surplus[first] > 0], first)
}

// canonical returns the JSON of a parsed row, with its members in the order of their names.
func canonical(row any) string {
	text, _ := json.Marshal(row) // cannot fail for what Unmarshal has made
	return string(text)
}

// parseRows parses rows. Flink writes the bounds of windows as texts, which become milliseconds as in Leat.
func parseRows[Text ~[]byte](texts []Text) ([]members, error) {
	rows := make([]members, len(texts))
	for i, text := range texts {
		if err := json.Unmarshal(text, &rows[i]); err != nil {
			return nil, fmt.Errorf("read the row %s: %w", clip(text), err)
		}
		for _, name := range []string{"starttime", "endtime"} {
			if bound, ok := rows[i][name].(string); ok {
				t, err := time.Parse(time.DateTime, bound)
				if err != nil {
					return nil, fmt.Errorf("read the row %s: %w", clip(text), err)
				}
				rows[i][name] = float64(t.UnixMilli())
			}
		}
	}
	return rows, nil
}

// lastVersions returns the last row of each key, unless that withdraws the key.
func lastVersions(rows []members, key string) []members {
	last := map[any]members{}
	for _, row := range rows {
		last[row[key]] = row
		if row["withdrawn"] == true {
			delete(last, row[key])
		}
	}
	return slices.Collect(maps.Values(last))
}

// bidsOfBidders sums the rows of q12 over all windows.
func bidsOfBidders(rows []members) (totals []members) {
	bids := map[any]float64{}
	for _, row := range rows {
		count, _ := row["bid_count"].(float64)
		bids[row["bidder"]] += count
	}
	for bidder, count := range bids {
		totals = append(totals, members{"bidder": bidder, "bid_count": count})
	}
	return totals
}
