package sim

import (
	"sync/atomic"
	"time"

	"leat/log/crashfs"
)

// diskBytes is the size of each disk. A small disk has small segments.
const diskBytes = 256 << 20

// Disk is the disk of a node.
type Disk struct {
	*crashfs.Disk
	beforeOp atomic.Pointer[func()]
}

func newDisk(files *crashfs.Disk) *Disk {
	d := &Disk{Disk: files}
	files.Before(d.before)
	return d
}

func (d *Disk) before(crashfs.Op) {
	if f := d.beforeOp.Load(); f != nil {
		(*f)()
	}
}

// Space implements disk.StatFS.
func (d *Disk) Space(string) (free, total int64, err error) {
	return max(0, diskBytes-d.UsedBytes()), diskBytes, nil
}

// interrupt calls f just before the nth operation from now, or after a second if there are fewer. It waits for that.
func (d *Disk) interrupt(n int64, f func()) {
	var count atomic.Int64
	var begun atomic.Bool
	done := make(chan struct{})
	once := func() {
		if !begun.Swap(true) {
			f()
			close(done)
		}
	}
	d.beforeOp.Store(new(func() {
		if count.Add(1) == n {
			once()
		}
	}))
	defer time.AfterFunc(time.Second, once).Stop()
	<-done
}
