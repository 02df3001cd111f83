package state

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"leat/internal/testenv"
)

const testSlots = 4

func namespaceKey(namespace, key int) string {
	return fmt.Sprintf("%sn%d\x00k%d", NamespacePrefix, namespace, key)
}

// use writes, deletes or lets expire a key, as clients do.
func use(s *State, r *rand.Rand) {
	key := namespaceKey(r.IntN(8), r.IntN(30))
	version := s.DocVersion() + 1
	switch {
	case r.IntN(8) == 0:
		Clock{TimeMs: s.LogTimeMs() + r.Int64N(5)}.Apply(s)
	case s.Slots.Refuses(key):
	case r.IntN(3) == 0:
		Delete{Key: key, Version: version}.Apply(s)
	case r.IntN(2) == 0:
		Put{Key: key, Doc: Doc{Version: version, ExpiresMs: s.LogTimeMs() + 1 + r.Int64N(40)}}.Apply(s)
	default:
		Put{Key: key, Doc: Doc{Version: version}}.Apply(s)
	}
}

// contentsOf describes the keys of slots.
func contentsOf(s *State, scan *SlotScan) map[string]string {
	all, wanted := make(map[string]string), scan.wanted()
	for namespace := range 8 {
		for key := range 30 {
			if name := namespaceKey(namespace, key); wanted(name) && (s.Doc(name).Version != 0 || s.Expired(name)) {
				all[name] = fmt.Sprint(s.Doc(name).Version, s.Doc(name).ExpiresMs, s.Expired(name))
			}
		}
	}
	return all
}

// TestSlotsAreCopiedWhileInUse: a copy in small pages, followed by the changes, equals the slots at the fence. Neither
// shard lets a key of them expire meanwhile, and watchers of the new shard see nothing of the copy.
func TestSlotsAreCopiedWhileInUse(t *testing.T) {
	t.Parallel()
	r := testenv.Rand(t)
	for range 50 {
		from, to := New(), New()
		for range 300 {
			use(from, r)
		}
		scan := SlotScan{Count: testSlots, Numbers: []int{1, 2}, Bytes: 1 + r.IntN(200)}
		set := func(s *State, slot Slot) { SetSlots{Count: testSlots, Numbers: scan.Numbers, To: slot}.Apply(s) }
		copyPages := func(page func(*SlotScan) ([]byte, string)) {
			for more := true; more; more = scan.From != "" {
				var ops []byte
				ops, scan.From = page(&scan)
				Import{ops}.Apply(to)
				use(from, r)
				Clock{TimeMs: from.LogTimeMs() + 10}.Apply(to)
			}
		}
		set(to, Slot{MoveState: Importing})
		set(from, Slot{MoveState: Copying})
		began := from.DocVersion()
		copyPages(from.SlotDocs().Present)
		copyPages(from.SlotDocs().Expired)
		set(from, Slot{MoveState: Fenced, Left: from.DocVersion() + 1})
		want := contentsOf(from, &scan)
		copyPages(func(q *SlotScan) ([]byte, string) {
			ops, next, _ := from.SlotDocs().Changed(q, began)
			return ops, next
		})
		if got := contentsOf(to, &scan); !maps.Equal(got, want) || len(want) == 0 {
			t.Fatalf("the copy is\n%q, want\n%q", got, want)
		}
		if got := contentsOf(from, &scan); !maps.Equal(got, want) {
			t.Fatalf("after the fence the slots are\n%q, want\n%q", got, want)
		}
		if changes := to.TakeChanges(); len(changes) > 0 {
			t.Fatalf("watchers see %v", changes)
		}
		set(to, Slot{MoveState: Settled})
		Clock{TimeMs: to.LogTimeMs() + 100}.Apply(to)
		to.DocsFrom("", func(key string, d Doc) bool {
			if d.ExpiresMs != 0 {
				t.Fatalf("%q has not expired in the new shard", key)
			}
			return true
		})
	}
}

// TestPagesOfManyNamespacesEnd: a page looks at a limited number of namespaces, and the pages together have each key.
func TestPagesOfManyNamespacesEnd(t *testing.T) {
	t.Parallel()
	from, to := New(), New()
	for namespace := range 3 * maxPageSteps {
		Put{Key: namespaceKey(namespace, 0), Doc: Doc{Version: 1}}.Apply(from)
	}
	Put{Key: "other", Doc: Doc{Version: 1}}.Apply(from)
	scan, pages := SlotScan{Count: testSlots, Numbers: []int{3}, Bytes: 1 << 30}, 0
	for more := true; more; more, pages = scan.From != "", pages+1 {
		var ops []byte
		ops, scan.From = from.SlotDocs().Present(&scan)
		Import{ops}.Apply(to)
	}
	got, want := to.Freeze().SlotBytes(testSlots), from.Freeze().SlotBytes(testSlots)
	if pages < 3 || got[3] != want[3] || got[0]+got[1]+got[2] != 0 || strings.Contains(fmt.Sprint(want), " 0 ") {
		t.Errorf("%d pages have %v of %v", pages, got, want)
	}
}

// TestCopyForgetsThatAKeyHadExpired: the key is written and deleted after its expiry has been copied.
func TestCopyForgetsThatAKeyHadExpired(t *testing.T) {
	t.Parallel()
	from, to, key := New(), New(), namespaceKey(0, 0)
	scan := SlotScan{Count: 1, Numbers: []int{0}, Bytes: 1000}
	Put{Key: key, Doc: Doc{Version: 1, ExpiresMs: 5}}.Apply(from)
	Clock{TimeMs: 10}.Apply(from)
	SetSlots{Count: 1, Numbers: scan.Numbers, To: Slot{MoveState: Importing}}.Apply(to)
	SetSlots{Count: 1, Numbers: scan.Numbers, To: Slot{MoveState: Copying}}.Apply(from)
	began := from.DocVersion()
	ops, _ := from.SlotDocs().Expired(&scan)
	(Import{ops}).Apply(to)
	if !to.Expired(key) {
		t.Fatal("the expiry was not copied")
	}
	Put{Key: key, Doc: Doc{Version: began + 1}}.Apply(from)
	Delete{Key: key, Version: began + 2}.Apply(from)
	ops, _, _ = from.SlotDocs().Changed(&scan, began)
	(Import{ops}).Apply(to)
	if to.Expired(key) || to.Doc(key).Version != 0 {
		t.Errorf("the copy has %+v, expired: %v", to.Doc(key), to.Expired(key))
	}
}
