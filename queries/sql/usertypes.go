package sql

import (
	"cmp"
	"slices"

	"leat/queries/sql/logical"
	"leat/queries/sql/sqltype"
)

// columnType returns the type that a column of a table has in the statement. All columns with the same enum get the
// same sqltype.UserType. It has the labels of all of them, because their tables may have been described at different
// times.
func (b *binder) columnType(c Column) sqltype.Type {
	if c.User == nil {
		return c.Type
	}
	if b.bound.userTypes == nil {
		b.bound.userTypes = map[string]*sqltype.UserType{}
	}
	shared := b.bound.userTypes[c.User.ID]
	if shared == nil {
		shared = &sqltype.UserType{ID: c.User.ID}
		b.bound.userTypes[c.User.ID] = shared
	}
	if !shared.HasSameRanks(c.User) {
		b.Spend(len(shared.Ranks) + len(c.User.Ranks))
		shared.Ranks = shared.With(c.User).Ranks
	}
	return c.Type.As(shared)
}

// noteUserTypes sets Compared and UserTypes, once the tree has been optimized.
func (q *Query) noteUserTypes() {
	if q.userTypes == nil {
		return
	}
	uses := logical.UserTypeUses(q.root)
	described := func(u *sqltype.UserType) *sqltype.UserType {
		return &sqltype.UserType{ID: u.ID, From: uses[u].From, Ranks: u.Ranks}
	}
	for u, use := range uses {
		if use.Compared {
			q.Compared = append(q.Compared, described(u))
			q.Momentary = q.Momentary || u.IsEnum() // a label may be added at any time
		}
	}
	slices.SortFunc(q.Compared, func(a, b *sqltype.UserType) int { return cmp.Compare(a.ID, b.ID) })
	q.UserTypes = map[string]*sqltype.UserType{}
	for i, c := range q.Columns {
		if u := q.root.Columns[i].Type.User; u != nil {
			q.UserTypes[c.Member] = described(u)
		}
	}
}
