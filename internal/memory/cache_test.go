package memory

import (
	"slices"
	"testing"
)

func cachedKeys(c *Cache[string, int]) (keys []string) {
	for _, key := range []string{"a", "b", "c", "d"} {
		if c.byKey[key] != nil {
			keys = append(keys, key)
		}
	}
	return keys
}

func TestCache(t *testing.T) {
	t.Parallel()
	const mib = 1 << 20
	put := func(c *Cache[string, int], key string, bytes int64, shared ...Shared) {
		c.Put(key, 1, bytes-entryBytes, shared...)
	}
	types := Shared{ID: "types", Bytes: 9 * mib}
	for name, c := range map[string]struct {
		use   func(*Cache[string, int], *Budget)
		keys  []string
		bytes int64
	}{
		"evicts the least recently used": {func(c *Cache[string, int], _ *Budget) {
			put(c, "a", 5*mib)
			put(c, "b", 5*mib)
			c.Get("a")
			put(c, "c", 5*mib)
		}, []string{"a", "c"}, 10 * mib},
		"replaces a value": {func(c *Cache[string, int], _ *Budget) {
			put(c, "a", 9*mib, types)
			put(c, "a", mib)
		}, []string{"a"}, mib},
		"keeps one entry of any size": {func(c *Cache[string, int], _ *Budget) {
			put(c, "a", mib)
			put(c, "b", 20*mib)
		}, []string{"b"}, 20 * mib},
		"counts shared memory once": {func(c *Cache[string, int], _ *Budget) {
			put(c, "a", mib, types)
			put(c, "b", mib, types)
		}, []string{"a", "b"}, 11 * mib},
		"releases shared memory with its last entry": {func(c *Cache[string, int], _ *Budget) {
			put(c, "a", mib, types)
			put(c, "b", mib, types)
			put(c, "c", mib)
			put(c, "d", 3*mib)
		}, []string{"c", "d"}, 4 * mib},
		"gives way": {func(c *Cache[string, int], b *Budget) {
			put(c, "a", 5*mib)
			put(c, "b", mib/4)
			put(c, "c", mib/4)
			b.Pool(Keys).Add(b.Total())
			b.Balance()
		}, []string{"b", "c"}, mib / 2},
	} {
		budget := NewBudget(96 * mib)
		var cache Cache[string, int]
		cache.CountIn(budget.Pool(Caches), 2) // 12 MiB
		c.use(&cache, budget)
		if keys, bytes := cachedKeys(&cache), budget.Pool(Caches).Used(); !slices.Equal(keys, c.keys) || bytes != c.bytes {
			t.Errorf("%s: %v with %d bytes, want %v with %d", name, keys, bytes, c.keys, c.bytes)
		}
	}
}
