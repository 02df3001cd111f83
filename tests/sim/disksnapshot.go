package sim

// SnapshotDisk takes a snapshot of the node's disk, which like a power cut lacks some or all unsynced writes. putBack
// replaces the disk with it, while the node is not running.
func (n *Node) SnapshotDisk() (putBack func()) {
	n.cluster.Logf("the disk of %s gets a snapshot", n)
	saved := n.Disk.Disk.Crash()
	return func() {
		n.cluster.Logf("the disk of %s is put back", n)
		n.Disk = n.cluster.newDisk(saved)
	}
}
