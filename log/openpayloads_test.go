package log

import "testing"

type closeCounter struct {
	File
	closed int
}

func (c *closeCounter) Close() error {
	c.closed++
	return nil
}

// TestPayloadClosedDuringARead: a file that a reader has while the files are closed does not return to the list.
func TestPayloadClosedDuringARead(t *testing.T) {
	t.Parallel()
	files, file := openPayloads{limit: 2}, &closeCounter{}
	p := files.take(nil, 7)
	p.File = file
	files.keep(p)
	if p = files.take(nil, 7); p.File == nil {
		t.Fatal("the file has not stayed open")
	}
	files.closeAll()
	if file.closed != 0 {
		t.Fatal("the file was closed while it was in use")
	}
	files.keep(p)
	if kept := files.take(nil, 7).File != nil; kept || file.closed != 1 {
		t.Errorf("the file was closed %d times; it is in the list: %v", file.closed, kept)
	}
}
