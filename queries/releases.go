package queries

import "context"

// releases tells whether the cluster may still have nodes of older releases. A function that is nil means that it has
// none.
type releases struct {
	upgraded, after04, after05 func(context.Context) bool // see ManagerConfig
}

func (c *ManagerConfig) releases() releases {
	return releases{upgraded: c.Upgraded, after04: c.After04, after05: c.After05}
}

// beside03 reports whether the cluster may still have a node of release 0.3.
func (r releases) beside03(ctx context.Context) bool {
	return r.upgraded != nil && !r.upgraded(ctx)
}
