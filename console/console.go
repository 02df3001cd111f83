// Package console has the files of the web console, which are served by the nodes. The source is TypeScript in src.
// "make console" builds dist, which is committed so that go build needs no other tools.
package console

import (
	"bytes"
	"compress/gzip"
	"embed"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"leat/examples"
	"leat/queries/sink"
)

//go:embed dist
var built embed.FS

// File is one file of the console.
type File struct {
	Type string // media type
	Body []byte
	Gzip []byte // Body compressed with gzip; nil if Body is already compressed
}

// Page is the name of the page that loads the other files.
const Page = "index.html"

// Stylesheet returns the name of the file with the styles of the console, for other pages that are to look like it.
func Stylesheet() string {
	names, _ := fs.Glob(built, "dist/console/index-*.css") // the pattern is valid, and a build has one such file
	return path.Base(names[0])
}

// Files returns all files by name: the built files, the list of functions, and the example data as NAME.ndjson.gz. The
// names of the built files, except that of the page, change with their content. Files compresses them, so a
// server should keep the result. sinks are the kinds that the editor completes.
func Files(sinks sink.Kinds) (map[string]File, error) {
	files := make(map[string]File)
	err := fs.WalkDir(built, "dist", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		kind, known := mediaTypes[path.Ext(name)]
		if !known { // a file that only the build needs
			return nil
		}
		body, err := built.ReadFile(name)
		if err != nil {
			return err
		}
		compressed, err := compress(body)
		files[strings.TrimPrefix(strings.TrimPrefix(name, "dist/"), "console/")] = File{Type: kind, Body: body,
			Gzip: compressed}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read the files of the console: %w", err)
	}
	list, err := functionList(sinks)
	if err != nil {
		return nil, err
	}
	compressed, err := compress(list)
	if err != nil {
		return nil, err
	}
	files[functionsFile] = File{Type: "application/json", Body: list, Gzip: compressed}
	topics, err := examples.Topics()
	for _, topic := range topics {
		files[topic.Name+".ndjson.gz"] = File{Type: "application/gzip", Body: topic.Lines}
	}
	return files, err
}

var mediaTypes = map[string]string{
	".html": "text/html; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".css":  "text/css; charset=utf-8",
	".svg":  "image/svg+xml",
}

func compress(body []byte) ([]byte, error) {
	var b bytes.Buffer
	w, err := gzip.NewWriterLevel(&b, gzip.BestCompression)
	if err != nil {
		return nil, err
	}
	if _, err := w.Write(body); err != nil {
		return nil, err
	}
	err = w.Close()
	return b.Bytes(), err
}
