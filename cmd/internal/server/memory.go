package server

import (
	"cmp"
	"io/fs"
	"math"
	"os"
	"path"
	"strconv"
	"strings"
)

// FileRunStateBytes returns the limit for the state of a query that runs over files: what a node would have for all.
func FileRunStateBytes() int64 { return defaultStateBytes(os.DirFS("/")) }

// defaultStateBytes is the default limit for the state of all queries: half the available memory, 1 GiB if that is
// unknown.
func defaultStateBytes(root fs.FS) int64 { return cmp.Or(availableMemory(root)/2, 1<<30) }

// availableMemory returns the memory of the machine in bytes, or the lowest limit of the process's control groups or
// of its address space if that is less; 0 if none can be read. root is the file system of the machine.
func availableMemory(root fs.FS) int64 {
	const unknown = math.MaxInt64
	most := cmp.Or(numberAfter(root, "proc/meminfo", "MemTotal:")<<10, unknown)
	if limit := numberAfter(root, "proc/self/limits", "Max address space"); limit > 0 {
		// The runtime reserves much address space at its start. It never returns any, and a large slice that grows needs
		// a new range, so only a third of the rest can be counted on.
		most = min(most, max(limit-numberAfter(root, "proc/self/status", "VmSize:")<<10, 128<<20)/3)
	}
	for _, group := range controlGroups(root) {
		for _, name := range []string{
			path.Join("sys/fs/cgroup", group, "memory.max"),
			path.Join("sys/fs/cgroup/memory", group, "memory.limit_in_bytes"), // version 1
		} {
			text, err := fs.ReadFile(root, name)
			if err != nil {
				continue
			}
			if limit, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && limit > 0 {
				most = min(most, limit)
			}
		}
	}
	if most == unknown {
		return 0
	}
	return most
}

// numberAfter returns the number that follows a label at the beginning of a line of a file; 0 if there is none.
func numberAfter(root fs.FS, file, label string) int64 {
	text, _ := fs.ReadFile(root, file)
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, label); ok {
			word, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
			n, _ := strconv.ParseInt(word, 10, 64)
			return max(n, 0)
		}
	}
	return 0
}

// controlGroups returns the paths of the control groups whose limits apply to the process: its own, those around it and
// the root, which is the container's own group in a container.
func controlGroups(root fs.FS) []string {
	groups := []string{"."}
	text, err := fs.ReadFile(root, "proc/self/cgroup")
	if err != nil {
		return groups
	}
	for line := range strings.Lines(string(text)) { // ID:controllers:/path, without controllers in version 2
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) < 3 || parts[1] != "" && parts[1] != "memory" {
			continue
		}
		for group := path.Clean(strings.TrimPrefix(parts[2], "/")); group != "."; group = path.Dir(group) {
			groups = append(groups, group)
		}
	}
	return groups
}
