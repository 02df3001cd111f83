package memory

// Meter reserves the memory of one reader before it reads. The reader states the total size of the data that it is
// going to hold, and the meter adds the copies that its owner makes of it. A reservation only grows until Release.
type Meter interface {
	// Reserve waits for memory that the reader needs in order to continue.
	Reserve(bytes int) error
	// TryReserve is like Reserve, but returns false instead of waiting. The reader can then drop its data first.
	TryReserve(bytes int) bool
	// ReserveSpare reserves memory that the reader can do without. It returns false if that would leave too little for
	// other readers.
	ReserveSpare(bytes int) bool
	// Release ends the reservation.
	Release()
	// BeginRead admits a read of the log, whose size is known only afterwards. Until it calls end, the reader must wait
	// neither for memory nor for its client.
	BeginRead() (end func())
}

// Uncounted is a Meter that counts nothing and never waits. It has this many bytes to spare.
type Uncounted int64

// Unmetered has any amount of memory to spare.
const Unmetered = Uncounted(Unlimited)

// Reserve implements Meter.
func (Uncounted) Reserve(int) error { return nil }

// TryReserve implements Meter.
func (Uncounted) TryReserve(int) bool { return true }

// ReserveSpare implements Meter.
func (u Uncounted) ReserveSpare(bytes int) bool { return int64(bytes) <= int64(u) }

// Release implements Meter.
func (Uncounted) Release() {}

// BeginRead implements Meter.
func (Uncounted) BeginRead() (end func()) { return func() {} }
