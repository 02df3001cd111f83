package main

import (
	"debug/elf"
	"encoding/hex"
	"hash/fnv"
	"os"
)

// name returns a string that distinguishes this build from others. It is the version, followed by a checksum of the Go
// build ID if the git commit is unknown.
func (b buildInfo) name() string {
	if b.Version != unversioned {
		return b.Version
	}
	if id := programID(); id != "" {
		return b.Version + " " + id
	}
	return b.Version
}

// programID returns a checksum of the program's Go build ID, "" if that cannot be read.
func programID() string {
	path, err := os.Executable()
	if err != nil {
		return ""
	}
	program, err := elf.Open(path)
	if err != nil {
		return ""
	}
	defer program.Close()
	note := program.Section(".note.go.buildid")
	if note == nil {
		return ""
	}
	id, err := note.Data()
	if err != nil {
		return ""
	}
	sum := fnv.New32a()
	_, _ = sum.Write(id)
	return hex.EncodeToString(sum.Sum(nil))
}
