// Package settings has the settings of a session, as SET changes them and SHOW reads them. A value is only accepted if
// statements then give the results that they give in Postgres.
package settings

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"leat/codecs"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// The release of Postgres that clients are told, because they choose their statements by it.
const (
	Version       = "15.0"
	VersionNumber = "150000"
)

// The limits of the settings that a session has changed.
const (
	maxChanged   = 100
	maxTextBytes = 1 << 10
)

// Values has the settings of a session at one moment. It is immutable. A nil *Values has the defaults.
type Values struct {
	user, database string
	processID      int32
	changed        map[string]string // by names in lower case
	initial        map[string]string // the part of changed that the client has asked for at its login
	style          sqltype.Style
	timeout        time.Duration
	schemas        []string // see SearchPath
}

// Setting is a row of SHOW ALL.
type Setting struct {
	Name, Value, Description string
	Reported                 bool // clients are told when it changes
}

// New returns the defaults for a session.
func New(user, database string, processID int32) *Values {
	return &Values{user: user, database: database, processID: processID, timeout: time.Minute}
}

func (v *Values) orDefaults() *Values { return cmp.Or(v, defaults) }

var defaults = New("leat", "leat", 0)

// User returns the name with which the client has logged in. It gives no rights.
func (v *Values) User() string { return v.orDefaults().user }

// Database returns the name that the client has asked for. All names have the same tables.
func (v *Values) Database() string { return v.orDefaults().database }

// ProcessID returns the number of the session on its node.
func (v *Values) ProcessID() int32 { return v.orDefaults().processID }

// Zone returns the time zone, nil for UTC.
func (v *Values) Zone() *time.Location { return v.orDefaults().style.Zone }

// Style returns the settings that change the texts of values.
func (v *Values) Style() sqltype.Style { return v.orDefaults().style }

// AsInitial returns the same settings as those with which a session begins, and to which RESET returns.
func (v *Values) AsInitial() *Values {
	next := *v.orDefaults()
	next.initial = next.changed
	return &next
}

// Timeout returns statement_timeout. It is 0 if the client wants none.
func (v *Values) Timeout() time.Duration { return v.orDefaults().timeout }

// ReadOnly reports whether statements that write are refused.
func (v *Values) ReadOnly() bool {
	value, _ := v.Get("transaction_read_only")
	return value == "on"
}

// AwaitsSources returns leat.await_sources.
func (v *Values) AwaitsSources() bool { return v.orDefaults().changed[awaitSources] == "on" }

// AllowsLoss returns leat.allow_loss.
func (v *Values) AllowsLoss() bool { return v.orDefaults().changed[allowLoss] == "on" }

// AppliesFromNow returns leat.from_now.
func (v *Values) AppliesFromNow() bool { return v.orDefaults().changed[fromNow] == "on" }

// Isolation is an isolation level, as SHOW has it.
type Isolation string

// The levels above the default.
const (
	RepeatableRead Isolation = "repeatable read"
	Serializable   Isolation = "serializable"
)

// KeepsMoment reports whether all statements of a transaction see the tables at the same moment.
func (i Isolation) KeepsMoment() bool { return i == RepeatableRead || i == Serializable }

// Isolation returns the level of the current transaction.
func (v *Values) Isolation() Isolation {
	changed := v.orDefaults().changed // every statement asks, and Get would allocate
	return Isolation(cmp.Or(changed["transaction_isolation"], changed["default_transaction_isolation"], "read committed"))
}

// Shows reports whether the client wants messages of a severity, such as "NOTICE".
func (v *Values) Shows(severity string) bool {
	least, _ := v.Get("client_min_messages")
	return slices.Index(severities, strings.ToLower(severity)) >= slices.Index(severities, least)
}

// Get returns the value of a setting.
func (v *Values) Get(name string) (string, error) {
	name = strings.ToLower(name)
	if value, ok := v.orDefaults().changed[name]; ok {
		return value, nil
	}
	switch name {
	case "transaction_read_only", "transaction_isolation", "transaction_deferrable":
		return v.Get("default_" + name)
	case "session_authorization":
		return v.User(), nil
	}
	d, err := find(name)
	return d.value, err
}

// Spelling returns the name of a setting with the capital letters that it has in Postgres.
func Spelling(name string) string {
	d, _ := find(name)
	return cmp.Or(d.name, name)
}

// All returns the settings, sorted by name, without those that the client has invented.
func (v *Values) All() []Setting {
	all := make([]Setting, len(definitions))
	for i, d := range definitions {
		value, _ := v.Get(d.name)
		all[i] = Setting{d.name, value, d.description, d.reported}
	}
	return all
}

// With returns the settings after SET. A client may invent names that have a dot.
func (v *Values) With(name, value string) (*Values, error) {
	if len(name)+len(value) > maxTextBytes {
		return nil, sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "a setting can have at most %d bytes", maxTextBytes)
	}
	next := *v.orDefaults()
	switch d, err := find(name); {
	case err != nil && strings.Contains(name, "."):
	case err != nil:
		return nil, err
	case d.domain.accept == nil:
		return nil, sqlstate.Errorf(sqlstate.CantChangeRuntimeParam, "parameter %q cannot be changed", d.name)
	default:
		shown, ok := d.domain.accept(&next, value)
		if !ok {
			return nil, sqlstate.Errorf(sqlstate.InvalidParameterValue, "invalid value for parameter %q: %s", d.name,
				codecs.Excerpt(value)).WithHint("%s", d.description)
		}
		value = shown
	}
	next.changed = map[string]string{}
	maps.Copy(next.changed, v.orDefaults().changed)
	// The texts may be parts of a long statement.
	next.changed[strings.Clone(strings.ToLower(name))] = strings.Clone(value)
	if len(next.changed) > maxChanged {
		return nil, sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "a session can change at most %d settings", maxChanged)
	}
	return &next, nil
}

// Bytes estimates the memory of the settings.
func (v *Values) Bytes() (n int) {
	for name, value := range v.orDefaults().changed {
		n += 64 + len(name) + len(value)
	}
	return n
}

func find(name string) (definition, error) {
	if d, ok := byName[strings.ToLower(name)]; ok {
		return d, nil
	}
	return definition{}, sqlstate.Errorf(sqlstate.UndefinedObject, "unrecognized configuration parameter %s",
		codecs.Excerpt(name)).WithHint("SHOW ALL lists the settings.")
}

// CheckOwn returns a warning if a name begins like the settings of Leat, but is none of them. It is nil otherwise.
func CheckOwn(name string) *sqlstate.Error {
	name = strings.ToLower(name)
	if _, known := byName[name]; known || !strings.HasPrefix(name, "leat.") {
		return nil
	}
	var names []string
	for _, d := range own {
		names = append(names, d.name)
	}
	return sqlstate.Errorf(sqlstate.Warning, "Leat has no setting %s, so it has no effect", codecs.Excerpt(name)).
		WithHint("Its settings are %s.", strings.Join(names, ", "))
}
