package introspect

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
)

// Identity has the identifiers that old shapes have in place of Versions. Their texts must not change.
type Identity struct {
	// Table covers the OID of the table, those of its partitions, and the membership in the publication. It also changes
	// with every ALTER PUBLICATION that sets options or the owner.
	Table string `json:"table"`
	// Files covers the files of the table and its partitions. TRUNCATE changes them too, and so does VACUUM FULL.
	Files string `json:"files"`
	// Root is like Table without the partitions, and Partitions has a word for each of them. Both are for Extends, and
	// are empty unless the table is partitioned.
	Root       string `json:"root,omitempty"`
	Partitions string `json:"partitions,omitempty"`
}

// createdMark ends the word of a partition that was created as one, so that all of its rows have been in the stream.
const createdMark = "+"

// Extends reports whether the table differs from an earlier state at most by partitions that were created empty. It
// needs no new copy then, although Table and Files have changed.
func (i Identity) Extends(earlier Identity) bool {
	if i.Root == "" || i.Root != earlier.Root {
		return i == earlier
	}
	missing := map[string]bool{}
	for word := range strings.FieldsSeq(earlier.Partitions) {
		missing[strings.TrimSuffix(word, createdMark)] = true
	}
	for word := range strings.FieldsSeq(i.Partitions) {
		word, created := strings.CutSuffix(word, createdMark)
		if !missing[word] && !created {
			return false
		}
		delete(missing, word)
	}
	return len(missing) == 0
}

// Nodes returns File.Node for each partition, by its OID.
func (i Identity) Nodes() map[uint32]uint32 {
	nodes := map[uint32]uint32{}
	for word := range strings.FieldsSeq(i.Partitions) {
		var oid, attached, node uint32
		if _, err := fmt.Sscanf(word, "%d:%d:%d", &oid, &attached, &node); err == nil {
			nodes[oid] = node
		}
	}
	return nodes
}

func (s *snapshot) identity(c *class) Identity {
	root := fmt.Sprint(c.OID, s.membership(c).entries)
	if p := s.Publication; p != nil {
		root += fmt.Sprint(" ", p.OID, " ", p.Version)
	}
	table, files, words := []string{root}, []string{fmt.Sprint(c.File)}, []string(nil)
	for _, p := range c.partitions() {
		// The transaction that has attached it tells whether a partition has been away in between.
		table, files = append(table, fmt.Sprint(p.OID, ":", p.Attached)), append(files, fmt.Sprint(p.File))
		word := fmt.Sprint(p.OID, ":", p.Attached, ":", p.File)
		if p.Created {
			word += createdMark
		}
		words = append(words, word)
	}
	identity := Identity{Table: digest(table...), Files: digest(files...)}
	if c.Kind == partitioned {
		identity.Root, identity.Partitions = digest(root), strings.Join(words, " ")
	}
	return identity
}

func digest(words ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(words, " ")))
	return hex.EncodeToString(sum[:12])
}
