package localstore

import "context"

// The types that use Pebble are hidden behind these interfaces. The compiler instantiates Pebble's generic types again
// in each package that can reach them through a field or a method, which takes about two seconds for each.

// Folder has the stores of a node. It is safe for concurrent use. Without open stores it has no goroutines and takes no
// memory.
type Folder interface {
	// Open opens a store, or creates it. A store that cannot be opened is replaced with an empty one. The name has to
	// be a valid name of a file, and must not be that of an open store. It begins with a word for the owner, such as
	// "state-".
	Open(name string, options Options) (Store, error)
	// Has reports whether a store exists.
	Has(name string) bool
	// Names returns the names of all stores, in no particular order.
	Names() ([]string, error)
	// DiskBytes returns the size of the files of a store, which need not be open. It is 0 if there is no such store.
	DiskBytes(name string) (bytes int64)
	// Delete deletes a store, if it exists. If it is open, it fails, and its owner still has to close it.
	Delete(name string) error
	// DeleteAll deletes all stores, as far as it can.
	DeleteAll()
}

// Store is an open store. It is safe for concurrent use.
type Store interface {
	// Err returns nil until the store has failed or has been closed.
	Err() error
	// Fail makes the store fail, and deletes its files. The owner calls it if the contents make no sense.
	Fail(cause error)
	// Close closes the store. It loses the batches since the last Flush. Cursors that are still open fail, and have to
	// be closed. The name can be opened again at once.
	Close()
	// Position returns the position of the last batch, or nil if there has been none. It must not be changed.
	Position() []byte
	// DiskBytes returns the size of the store's files.
	DiskBytes() int64
	// Get appends the value of a key to dst. For many keys, or keys that may not exist, Cursor.SeekPrefixGE is faster.
	Get(dst, key []byte) (value []byte, found bool, err error)
	// NewCursor returns a cursor that sees the batches so far, and no later ones. It sees the keys that are not less
	// than from, and less than to. Each may be nil, and must not change while the cursor is open.
	NewCursor(from, to []byte) (Cursor, error)
	// NewBatch returns an empty batch. It need not be closed.
	NewBatch() Batch
	// Flush returns when the batches so far would survive a crash.
	Flush(ctx context.Context) error
	// Shrink frees the disk space of the entries that have been deleted or replaced, by compacting all tables.
	// Otherwise that happens only as further entries are written.
	Shrink(ctx context.Context) error
	// Ingest is like Batch.Commit and Flush, for the changes that fill writes. They go straight to a file, which takes
	// less time and memory if they are many. fill may be called more than once, and has to write the same each time.
	Ingest(ctx context.Context, position []byte, fill func(Writer)) error
	// Load is like Ingest for changes that mostly have large values. Pebble cannot ingest blob files, so the values of
	// an ingested table are written a second time by its first compaction. Load writes a series of batches instead.
	//
	// So it is not atomic. Readers see the first changes with the old position, and these remain after an error or a
	// crash.
	Load(ctx context.Context, position []byte, fill func(Writer)) error
}

// Batch collects changes in memory. It is not safe for concurrent use. Of two changes of a key, the later one
// counts.
type Batch interface {
	Writer
	// DeleteRange removes the keys that are not less than from, and less than to.
	DeleteRange(from, to []byte)
	// Bytes returns the size of the changes.
	Bytes() int
	// Commit applies all changes and sets the position, or does nothing. In both cases the batch is empty afterwards.
	// New cursors see the changes at once. It waits if flushes or compactions are behind.
	Commit(ctx context.Context, position []byte) error
}

// Cursor reads the entries in the order of their keys. It implements keyed.Cursor, and is not safe for concurrent use.
// The methods that move it return false at the end, and after an error. So Error has to be checked then. The results of
// Key and Value are valid until it moves.
type Cursor interface {
	// SeekGE moves to the first key that is not less than the given one.
	SeekGE(key []byte) bool
	// SeekPrefixGE is like SeekGE, but until the next seek the cursor only sees keys with the same prefix. It uses
	// the Bloom filters.
	SeekPrefixGE(key []byte) bool
	// First moves to the first key.
	First() bool
	// Next moves to the next key.
	Next() bool
	// Key returns the current key.
	Key() []byte
	// Value returns the current value.
	Value() []byte
	// Error returns the error of the store, see Store.Err.
	Error() error
	// Close has to be called once. It returns the same as Error.
	Close() (err error)
}

// Writer takes changes. Its methods copy their arguments. Keys must not be empty, and have to be less than KeyLimit. In
// Store.Ingest and Store.Load they have to come in ascending order, each once.
type Writer interface {
	// Put sets the value of a key.
	Put(key, value []byte)
	// Delete removes a key.
	Delete(key []byte)
}
