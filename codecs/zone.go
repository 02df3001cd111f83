package codecs

import (
	"archive/zip"
	"bytes"
	_ "embed"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// embeddedZones has the compiled rules of the IANA time zone database, with one file per time zone. "make zones" writes
// it.
//
//go:embed zoneinfo.zip
var embeddedZones string

// embeddedFiles returns the files in embeddedZones.
var embeddedFiles = sync.OnceValue(func() fs.FS {
	files, err := zip.NewReader(strings.NewReader(embeddedZones), int64(len(embeddedZones)))
	if err != nil {
		panic(err) // damaged when the program was built
	}
	return files
})

// zoneDir is the directory that UseZones has set, nil for the embedded rules. With these, all nodes parse times in the
// same way.
var zoneDir atomic.Pointer[string]

// zoneFiles returns the files with the current rules.
func zoneFiles() fs.FS {
	if dir := zoneDir.Load(); dir != nil {
		return os.DirFS(*dir)
	}
	return embeddedFiles()
}

// UseZones replaces the current rules by those in a directory, such as /usr/share/zoneinfo. Call it before anything
// uses a time zone.
func UseZones(dir string) error {
	if data, err := fs.ReadFile(os.DirFS(dir), "Etc/UTC"); err != nil || !bytes.HasPrefix(data, []byte("TZif")) {
		return fmt.Errorf("%s has no compiled rules of time zones, such as Etc/UTC", dir)
	}
	zoneDir.Store(&dir)
	return nil
}

// ZoneRules has the rules of time zones by name, in the TZif format. A query keeps the rules with which it was created,
// so that newer rules do not change its results.
type ZoneRules map[string][]byte

// ParseZone returns the time zone with an IANA name, such as Europe/Berlin, or with an offset from UTC, such as +05:30.
func ParseZone(name string) (*time.Location, error) { return ZoneRules(nil).Zone(name) }

// Zone is like ParseZone, but uses the rules in r. If r has no rules for the name, Zone uses the current ones and adds
// them to r, unless r is nil.
func (r ZoneRules) Zone(name string) (*time.Location, error) {
	if data := r[name]; data != nil {
		return zoneFrom(name, data)
	}
	p := timeParser{rest: name}
	if reason := p.zone(); name != "" && reason == "" && p.rest == "" && p.zoned {
		if p.offset == 0 {
			return time.UTC, nil
		}
		return time.FixedZone(name, p.offset*60), nil
	}
	data, err := fs.ReadFile(zoneFiles(), name)
	if err != nil {
		return nil, fmt.Errorf(`there is no time zone %q: use a name like "Europe/Berlin" or an offset like "+05:30"%s`,
			name, Meant(name, ZoneNames()))
	}
	if r != nil {
		r[name] = data
	}
	return zoneFrom(name, data)
}

// ZoneNames returns the names of all time zones.
func ZoneNames() (names []string) {
	_ = fs.WalkDir(zoneFiles(), ".", func(name string, entry fs.DirEntry, err error) error { // only for a message
		if err == nil && !entry.IsDir() {
			names = append(names, name)
		}
		return nil
	})
	return names
}

// zones caches the results of ParseZone for the names in records.
var zones sync.Map // from string to *time.Location

// namedZone is like ParseZone, but caches the results, because many records have the same name.
func namedZone(name string) (*time.Location, error) {
	if known, ok := zones.Load(name); ok {
		return known.(*time.Location), nil
	}
	zone, err := ParseZone(name)
	if err == nil {
		zones.Store(name, zone)
	}
	return zone, err
}

// LookupZone returns the time zone with an IANA name, by the current rules. It is fast also if there is none.
func LookupZone(name string) (zone *time.Location, ok bool) {
	if name == "" || name[0] == '+' || name[0] == '-' {
		return nil, false
	}
	if _, known := zones.Load(name); !known {
		if info, err := fs.Stat(zoneFiles(), name); err != nil || info.IsDir() {
			return nil, false
		}
	}
	zone, err := namedZone(name)
	return zone, err == nil
}

func zoneFrom(name string, rules []byte) (*time.Location, error) {
	zone, err := time.LoadLocationFromTZData(name, rules)
	if err != nil {
		return nil, fmt.Errorf("time zone %q: %w", name, err)
	}
	return zone, nil
}

// InZone converts a local time of a time zone to Unix time. local is the number of seconds since 1970 as if the clocks
// showed UTC. If clocks show a time twice, the result is the first time. If they skip it, the result is the same as if
// they had not been set forward yet.
func InZone(local int64, zone *time.Location) int64 {
	const day = 24 * 60 * 60
	before := offsetAt(local-day, zone)
	t := local - before
	after := offsetAt(t, zone)
	if after != before && offsetAt(local-after, zone) == after {
		return local - after
	}
	return t
}

// offsetAt returns by how many seconds the clocks of a zone are ahead of UTC.
func offsetAt(unix int64, zone *time.Location) int64 {
	_, offset := time.Unix(unix, 0).In(zone).Zone()
	return int64(offset)
}
