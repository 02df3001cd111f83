package recordfile

import (
	"cmp"
	"path"
	"slices"
	"strings"
)

// dataExtensions are those of the files in a folder that have records. Hive gives its files none.
var dataExtensions = []string{
	"", ".parquet", ".parq", ".pq", ".avro", ".csv", ".tsv", ".tab", ".json", ".jsonl", ".ndjson",
}

// IsHidden reports whether readers of a folder skip a file, such as _SUCCESS or one that is still being written. name
// is relative to the folder.
func IsHidden(name string) bool {
	return slices.ContainsFunc(strings.Split(name, "/"), func(element string) bool {
		return strings.HasPrefix(element, ".") || strings.HasPrefix(element, "_") && !strings.Contains(element, "=")
	})
}

// IsData reports whether the extension of a file is that of a format of records.
func IsData(name string) bool { return slices.Contains(dataExtensions, path.Ext(unpackedName(name))) }

// sortFiles sorts the files of sinks in the order in which they were written, whichever folders they are in. Other
// files come first, by name. It returns the number of the runs of queries that have written files.
func sortFiles(files []*placedFile) (runs int) {
	firsts := map[string]int64{} // by run; two of them may begin in the same second
	for _, f := range files {
		if first, known := firsts[f.run]; f.ofSink() && (!known || f.first < first) {
			firsts[f.run] = f.first
		}
	}
	slices.SortStableFunc(files, func(a, b *placedFile) int {
		if order := cmp.Or(strings.Compare(a.began, b.began), cmp.Compare(firsts[a.run], firsts[b.run]),
			strings.Compare(a.run, b.run), cmp.Compare(a.first, b.first)); order != 0 {
			return order
		}
		return compareNames(a.Path, b.Path)
	})
	return len(firsts)
}

// continues reports whether sorted files are all of one query, and each run has greater offsets than those before it.
// If their rows change, each run then replaces the rows of the earlier ones.
func continues(files []*placedFile) bool {
	for i := 1; i < len(files); i++ {
		if files[i].query != files[i-1].query || files[i].first <= files[i-1].first {
			return false
		}
	}
	return true
}

// RepeatingRun returns the beginning of the names of the newest files that a query has written, if it has started over
// since it wrote others of them. Otherwise it returns "".
func RepeatingRun(files []File) (newest string) {
	var placed []*placedFile
	for _, file := range files {
		placed = append(placed, place(file))
	}
	sortFiles(placed)
	last, repeating := map[string]*placedFile{}, "" // by query
	for _, f := range placed {
		if before := last[f.query]; before != nil && before.run != f.run && f.first <= before.first {
			repeating = f.query
		}
		last[f.query] = f
		if f.query == repeating {
			newest = f.run
		}
	}
	return newest
}

// compareNames compares texts, but the numbers in them by value, so that part-2 comes before part-10.
func compareNames(a, b string) int {
	for a != "" && b != "" {
		restA, restB := strings.TrimLeft(a, "0123456789"), strings.TrimLeft(b, "0123456789")
		if len(restA) == len(a) || len(restB) == len(b) {
			if a[0] != b[0] {
				return cmp.Compare(a[0], b[0])
			}
			a, b = a[1:], b[1:]
			continue
		}
		x, y := strings.TrimLeft(a[:len(a)-len(restA)], "0"), strings.TrimLeft(b[:len(b)-len(restB)], "0")
		if order := cmp.Or(cmp.Compare(len(x), len(y)), strings.Compare(x, y)); order != 0 {
			return order
		}
		a, b = restA, restB
	}
	return cmp.Compare(len(a), len(b))
}

// change is a row that waits until those with lower offsets have been returned.
type change struct {
	offset int64
	row    []byte
	file   *placedFile
	line   int
}

// changes implements heap.Interface, with the least offset on top.
type changes []change

func (h changes) Len() int           { return len(h) }
func (h changes) Less(i, j int) bool { return h[i].offset < h[j].offset }
func (h changes) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *changes) Push(c any)        { *h = append(*h, c.(change)) }

func (h *changes) Pop() any {
	last := len(*h) - 1
	c := (*h)[last]
	(*h)[last], *h = change{}, (*h)[:last]
	return c
}
