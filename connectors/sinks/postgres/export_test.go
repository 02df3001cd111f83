package postgres

// Close closes all connections.
func (d *Databases) Close() {
	for _, pool := range d.pools {
		pool.Close()
	}
}
