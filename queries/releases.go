package queries

import "context"

// releases tells whether the cluster may still have nodes of older releases. A function that is nil means that it has
// none.
type releases struct {
	after04, after05, after06 func(context.Context) bool // see ManagerConfig
}

func (c *ManagerConfig) releases() releases {
	return releases{after04: c.After04, after05: c.After05, after06: c.After06}
}
