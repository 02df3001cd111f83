package files

import (
	"context"
	"encoding/json"
	"net/url"
	"slices"
	"strings"
	"testing"
)

// foldingDisk has the folders of a file system that ignores case, and knows some equivalent forms of Unicode. It maps
// each folded path to the name with which the folder was created.
type foldingDisk map[string]string

func fold(path string) string {
	return strings.NewReplacer("ß", "ss", "ς", "σ", "\u1100\u1161", "\uac00").Replace(strings.ToLower(path))
}

func (d foldingDisk) claim(_ context.Context, parent string, names []string) (taken []string, _ error) {
	for _, name := range names {
		if key := fold(parent + name); d[key] == "" {
			d[key] = name
		} else if d[key] != name {
			taken = append(taken, name)
		}
	}
	return taken, nil
}

// write returns the files of a batch that has one row for each pair of values.
func (d foldingDisk) write(t *testing.T, pairs ...[2]any) []*fileRows {
	t.Helper()
	w := &writer{options: &options{partitionBy: []string{"a", "b"}, format: formatParquet}, folder: "q/"}
	s, b := w.newSplitter(), newFileBatch(0)
	for _, pair := range pairs {
		result, err := json.Marshal(map[string]any{"a": pair[0], "b": pair[1]})
		if err != nil {
			t.Fatal(err)
		}
		folder, row := s.split(result, nil, false, 0)
		b.add(s, folder, row, 0)
	}
	if err := w.separate(t.Context(), b, d.claim); err != nil {
		t.Fatal(err)
	}
	return b.files
}

// valuesIn returns what a reader finds for the row of a file: the value in the row, or else that of the folder.
func valuesIn(t *testing.T, file *fileRows) (pair [2]any) {
	t.Helper()
	var row map[string]any
	if err := json.Unmarshal(file.rows[0], &row); err != nil {
		t.Fatalf("%s: %v", file.rows[0], err)
	}
	for i, name := range strings.Split(file.folder, "/")[:2] {
		text, err := url.PathUnescape(name[2:])
		if err != nil || len(name) > maxFolderBytes {
			t.Fatalf("the folder %s has %d bytes: %v", name, len(name), err)
		}
		if pair[i] = row[name[:1]]; pair[i] == nil && name[2:] != nullFolder {
			pair[i] = text
		}
	}
	return pair
}

// TestFoldersStayApart: on a file system that ignores case, each value has a folder of its own, in whichever batch it
// arrives, and the same one when a batch is repeated.
func TestFoldersStayApart(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("ж", 100)
	for _, values := range [][]any{
		{"US", "us", "Us", "uS"},
		{"1 a/B", "1 A/b", "1 a/b"},
		{"Köln", "KÖLN", "köln", "\u212aöln", "Ko\u0308ln"},
		{"Straße", "STRASSE", "strasse"},
		{"οδος", "οδοσ", "ΟΔΟΣ"},
		{"\uac00", "\u1100\u1161"},
		{"NULL", "Null", "null", "nULL", nil},
		{strings.ToLower(nullFolder), nullFolder, nil, "__EMPTY__", emptyFolder, ""},
		{true, "TRUE"},
		{long + "a", long + "A", "Ж" + long[2:] + "a"},
		{long + long + "a", long + long + "A"},
	} {
		var pairs [][2]any
		for _, a := range values {
			for _, b := range values {
				pairs = append(pairs, [2]any{a, b})
			}
		}
		for _, perBatch := range []int{1, len(pairs)} {
			disk, owners := foldingDisk{}, map[string]string{}
			var folders []string
			for batch := range slices.Chunk(pairs, perBatch) {
				for i, file := range disk.write(t, batch...) {
					folders = append(folders, file.folder)
					for _, path := range []string{file.folder[:strings.Index(file.folder, "/")], file.folder} {
						if owner := owners[fold(path)]; owner != "" && owner != path {
							t.Errorf("%s and %s are one folder", owner, path)
						}
						owners[fold(path)] = path
					}
					for level, got := range valuesIn(t, file) {
						if want := batch[i][level]; got != want && (want != true || got != "true") {
							t.Errorf("%s is read as %q, want %q", file.folder, got, want)
						}
					}
				}
			}
			for i, file := range disk.write(t, pairs...) {
				if file.folder != folders[i] {
					t.Errorf("%s is repeated as %s", folders[i], file.folder)
				}
			}
		}
	}
}

func TestFirstSpellingKeepsItsName(t *testing.T) {
	t.Parallel()
	disk := foldingDisk{}
	for _, c := range []struct{ value, folder string }{
		{"Berlin", "a=Berlin/b=X/"},
		{"berlin", "a=%62erlin/b=X/"},
		{"BERLIN", "a=%42%45%52%4C%49%4E/b=X/"},
		{"Berlin", "a=Berlin/b=X/"},
	} {
		if got := disk.write(t, [2]any{c.value, "X"})[0].folder; got != c.folder {
			t.Errorf("%s goes to %s, want %s", c.value, got, c.folder)
		}
	}
}
