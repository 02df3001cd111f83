package sqlcatalog

import (
	"bytes"
	"slices"
	"sync"

	"leat/log/bus"
	"leat/queries/sql/sqltext"
)

// viewWords keeps the words of the declarations, so that a change of many views does not read each of them every time.
type viewWords struct {
	mu    sync.Mutex
	byKey map[string]*wordsOfView
}

type wordsOfView struct {
	value []byte // of the document
	name  string
	words []string // the sqltext.LastWord of each mention; nil for a table
}

// of returns the words of all declarations, and forgets those of others.
func (w *viewWords) of(docs []bus.Doc) []*wordsOfView {
	w.mu.Lock()
	defer w.mu.Unlock()
	list := make([]*wordsOfView, len(docs))
	for i, doc := range docs {
		if list[i] = w.byKey[doc.Key]; list[i] != nil && bytes.Equal(list[i].value, doc.Value) {
			continue
		}
		view := &wordsOfView{value: doc.Value}
		if d, bad := decode(doc); bad == nil { // one that cannot be decoded cannot be read either
			view.name = d.Name
			for word := range sqltext.Mentions(d.Select) {
				view.words = append(view.words, sqltext.LastWord(word))
			}
		}
		list[i], w.byKey[doc.Key] = view, view
	}
	if len(w.byKey) > 2*len(docs) {
		clear(w.byKey)
	}
	return list
}

// ViewsMentioning returns the names of the views that may read one of some tables or queries, directly or through other
// views. It goes by their words, and checks no access.
func (c *Catalog) ViewsMentioning(names ...string) (views []string, _ error) {
	docs, err := c.config.Docs.Docs(bus.MetaShard, declarationPrefix)
	rest := c.words.of(docs)
	for len(names) > 0 {
		wanted := map[string]bool{}
		for _, name := range names {
			wanted[sqltext.LastWord(name)] = true
		}
		before := len(views)
		rest = slices.DeleteFunc(rest, func(view *wordsOfView) bool {
			mentions := slices.ContainsFunc(view.words, func(word string) bool { return wanted[word] })
			if mentions {
				views = append(views, view.name)
			}
			return mentions
		})
		names = views[before:]
	}
	return views, err
}
