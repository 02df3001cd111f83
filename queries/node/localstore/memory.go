package localstore

import "leat/internal/memory"

const (
	// storeBytes estimates the memory of an open store besides its memtables.
	storeBytes = 192 << 10
	// usualMemtables counts the memtable that is written, and one that Pebble keeps for reuse.
	usualMemtables = 2
	// cacheStep is the unit in which the cache changes its size, in bytes.
	cacheStep = 256 << 10
)

// countStore adds (1) or removes (-1) the memory of a store.
func (f *pebbleFolder) countStore(s *pebbleStore, sign int64) {
	f.config.Memory.Pool(memory.QueryBuffers).Add(sign * (storeBytes + usualMemtables*s.memtable))
}

// fitCache shrinks or grows the block cache to what the other caches of the node leave, and returns its size.
func (f *pebbleFolder) fitCache() int64 {
	if !f.mu.TryLock() { // Delete holds it while it waits for the disk
		return f.cached.Load()
	}
	defer f.mu.Unlock()
	if f.cache == nil {
		f.cached.Store(0)
		return 0
	}
	pool := f.config.Memory.Pool(memory.Caches)
	room := max(pool.Limit()-pool.Used()+f.cached.Load(), minMemory)
	// Pebble subtracts the memtables from the cache, so those of many stores would leave no room for blocks.
	left := f.config.MemoryBytes - f.memtables/memtableCopies*usualMemtables
	f.withhold(left - min(room, max(left, f.config.MemoryBytes/2)))
	f.cached.Store(f.cache.Size())
	return f.cached.Load()
}

// withhold sets by how many bytes the cache is smaller than configured. A negative number makes it larger. It needs mu.
func (f *pebbleFolder) withhold(bytes int64) {
	bytes -= bytes % cacheStep
	switch {
	case bytes == f.withheld:
		return
	case f.withheld > 0:
		f.giveBack()
	case f.withheld < 0:
		defer f.giveBack() // afterwards, or it would empty the cache
	}
	f.withheld, f.giveBack = bytes, f.cache.Reserve(int(bytes))
}
