package registry

import (
	"fmt"
	"slices"
	"strconv"

	"leat/codecs"
)

// The registry is stored in documents of the metadata shard. Each document is a JSON object:
//
//	schema/head                               head; every change writes it and is fenced by it
//	schema/id/{id}                            a schema: record. {id} has ten digits
//	schema/hash/{sha256}                      the IDs of the schemas with this identity: identity
//	schema/normal/{sha256}                    the IDs of the schemas with this normal form: identity
//	schema/normalized                         which schemas have their normal form there: indexed
//	schema/subject/{subject}                  the versions of a subject: subjectRecord
//	schema/use/{id}/{subject}                 the subject has a version with this schema ID: {}
//	schema/referrer/{subject}\0{version}\0{id}  the schema with this ID refers to the version: {}
//	schema/config/{subject}                   {"compatibility":Level}; the global one if {subject} is empty
//	schema/mode/{subject}                     {"mode":Mode}; the global one if {subject} is empty
//
// docs/internals/formats/schemas.md describes the hashes, and the invariants between these documents.

const (
	headKey        = "schema/head"
	idPrefix       = "schema/id/"
	hashPrefix     = "schema/hash/"
	normalPrefix   = "schema/normal/"
	indexedKey     = "schema/normalized"
	subjectPrefix  = "schema/subject/"
	usePrefix      = "schema/use/"
	referrerPrefix = "schema/referrer/"
	levelPrefix    = "schema/config/"
	modePrefix     = "schema/mode/"
)

// head is the document that every change writes.
type head struct {
	LastID   int `json:"last_id"`  // the largest ID that has ever been assigned
	Subjects int `json:"subjects"` // number of subjects
	Bytes    int `json:"bytes"`    // total length of the texts of all schemas
}

// record is a registered schema. Hash is the result of hashOf.
type record struct {
	Type       Type        `json:"type"`
	Hash       string      `json:"hash"`
	References []Reference `json:"references,omitempty"`
	Text       string      `json:"schema"`

	FirstSubject string `json:"first_subject,omitempty"`
}

type identity struct {
	IDs []int `json:"ids"` // more than one only if the schema was imported with different IDs
}

// subjectRecord has the versions of a subject in ascending order.
type subjectRecord struct {
	Versions []versionRecord `json:"versions"`
}

type versionRecord struct {
	Number  int  `json:"version"`
	ID      int  `json:"id"`
	Deleted bool `json:"deleted,omitempty"`
}

func idKey(id int) string { return fmt.Sprintf("%s%010d", idPrefix, id) }

func usesOf(id int) string { return fmt.Sprintf("%s%010d/", usePrefix, id) }

func useKey(id int, subject string) string { return usesOf(id) + subject }

func referrersOf(subject string, version int) string {
	return referrerPrefix + subject + "\x00" + strconv.Itoa(version) + "\x00"
}

func referrerKey(subject string, version, id int) string {
	return fmt.Sprintf("%s%010d", referrersOf(subject, version), id)
}

// encode returns a value as JSON text, which is the format of all documents.
func encode(v any) []byte {
	text, err := codecs.MarshalJSON(v)
	if err != nil {
		panic(err) // cannot happen: the values only consist of types that JSON can represent
	}
	return text
}

// live returns the versions that are not deleted or, with deletedToo, all versions.
func (s *subjectRecord) live(deletedToo bool) []versionRecord {
	var list []versionRecord
	for _, v := range s.Versions {
		if deletedToo || !v.Deleted {
			list = append(list, v)
		}
	}
	return list
}

// find returns the index of a version, or -1 if it does not exist.
func (s *subjectRecord) find(number int) int {
	return slices.IndexFunc(s.Versions, func(v versionRecord) bool { return v.Number == number })
}

// next returns the number for the next version.
func (s *subjectRecord) next() int {
	if len(s.Versions) == 0 {
		return 1
	}
	return s.Versions[len(s.Versions)-1].Number + 1
}

// has reports whether a version has the id.
func (s *subjectRecord) has(id int) bool {
	return slices.ContainsFunc(s.Versions, func(v versionRecord) bool { return v.ID == id })
}
