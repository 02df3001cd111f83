package records

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"leat/internal/fault"
	"leat/log"
)

// TestLargeFile: the records of a file that decompresses to much more than it has are all there, in memory that was
// reserved for them. The work ends with its caller, and at a limit.
func TestLargeFile(t *testing.T) {
	t.Parallel()
	const records = 60_000
	var file bytes.Buffer
	z := gzip.NewWriter(&file)
	for i := range records {
		fmt.Fprintf(z, "{\"i\":%d,\"text\":%q}\n\n", i, bytes.Repeat([]byte{'x'}, 100))
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	c := &Common{Limit: 1 << 20}
	read := func(ctx context.Context, limit int) (log.Block, int64, error) {
		var block log.Block
		reserved := int64(0)
		_, err := c.File(ctx, &block, &File{Name: "a.ndjson.gz", Bytes: file.Bytes()}, limit, NewTurns(), func(bytes int64) error {
			reserved += bytes
			return nil
		})
		return block, reserved, err
	}
	block, reserved, err := read(t.Context(), 64<<20)
	if err != nil || block.Count != records || reserved != int64(len(block.Bytes)) || len(block.Bytes) < smallFile {
		t.Errorf("%d records in %d bytes, of which %d were reserved, %v", block.Count, len(block.Bytes), reserved, err)
	}
	for i, value := range values(t, block) {
		if want := fmt.Sprintf(`{"i":%d,"text":%q}`, i, bytes.Repeat([]byte{'x'}, 100)); value != want {
			t.Fatalf("record %d is %s", i, value)
		}
	}
	if _, reserved, err := read(t.Context(), 5<<20); fault.KindOf(err) != fault.TooLarge || reserved > 0 {
		t.Errorf("over the limit: %d bytes were reserved, %v", reserved, err)
	}
	over, end := context.WithCancel(t.Context())
	end()
	if block, _, err := read(over, 64<<20); err == nil || block.Count > 0 {
		t.Errorf("%d records were read for nobody, %v", block.Count, err)
	}
}

// endsAfter is a context that ends after it has been checked a number of times.
type endsAfter struct {
	context.Context
	checks int
}

func (c *endsAfter) Err() error {
	if c.checks--; c.checks < 0 {
		return context.Canceled
	}
	return nil
}

// TestFileWithoutRecordsEndsWithItsCaller: reading also ends in the long parts of a file that have no records.
func TestFileWithoutRecordsEndsWithItsCaller(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{
		"empty rows.csv.gz":  "a,b,c\n" + strings.Repeat(",,\n", 1<<20),
		"empty lines.csv.gz": "a,b,c\n" + strings.Repeat("\n", 3<<20),
		"empty lines.ndjson": "{}" + strings.Repeat("\n", 3<<20),
	} {
		var file bytes.Buffer
		if strings.HasSuffix(name, ".gz") {
			z := gzip.NewWriter(&file)
			if _, err := io.WriteString(z, text); err != nil || z.Close() != nil {
				t.Fatal(err)
			}
		} else {
			file.WriteString(text)
		}
		_, err := (&Common{Limit: 1 << 20}).File(&endsAfter{t.Context(), 2}, new(log.Block),
			&File{Name: name, Bytes: file.Bytes()}, 64<<20, NewTurns(), func(int64) error { return nil })
		if fault.KindOf(err) != fault.Unavailable {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestCompressedFilesTakeTurns: while all turns are taken, a compressed file waits until its caller leaves, and a plain
// one is read.
func TestCompressedFilesTakeTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, leave := context.WithCancel(t.Context())
		defer leave()
		results := make(chan error, 4)
		for _, start := range []string{"\x1f\x8b", "\x28\xb5\x2f\xfd", "PAR1", "{}"} {
			go func() {
				_, err := (&Common{Limit: 100}).File(ctx, new(log.Block), &File{Bytes: []byte(start)}, 100, make(Turns), nil)
				results <- err
			}()
		}
		synctest.Wait()
		if len(results) != 1 || <-results != nil {
			t.Fatal("the plain file is not the only one that was read")
		}
		leave()
		for range 3 {
			if err := <-results; fault.KindOf(err) != fault.Unavailable {
				t.Errorf("a file that has waited: %v", err)
			}
		}
	})
}

// TestCompressedParquetIsLimited: a small upload cannot fill the disk with the copy that a Parquet file needs.
func TestCompressedParquetIsLimited(t *testing.T) {
	t.Parallel()
	var file bytes.Buffer
	z := gzip.NewWriter(&file)
	fmt.Fprintf(z, "PAR1%s", make([]byte, 1<<20))
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	_, err := (&Common{Limit: 100}).File(t.Context(), new(log.Block), &File{Bytes: file.Bytes()}, 10_000, NewTurns(), nil)
	if err == nil || !strings.Contains(err.Error(), "decompresses to more than 40000 bytes") {
		t.Errorf("got %v", err)
	}
}
