//go:build !quick

package commands

// Only slow tests use SQLite. "make test" sets the tag quick, because compiling SQLite takes most of a minute.
import _ "github.com/ncruces/go-sqlite3/driver"
