package server

import (
	"testing"
	"testing/fstest"
)

func TestDefaultStateBytes(t *testing.T) {
	t.Parallel()
	machine := &fstest.MapFile{Data: []byte("MemFree:  1 kB\nMemTotal:        8388608 kB\n")}
	text := func(s string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(s)} }
	for name, c := range map[string]struct {
		files fstest.MapFS
		want  int64
	}{
		"nothing known":       {fstest.MapFS{}, 1 << 30},
		"the machine":         {fstest.MapFS{"proc/meminfo": machine}, 4 << 30},
		"a control group":     {fstest.MapFS{"proc/meminfo": machine, "sys/fs/cgroup/memory.max": text("536870912\n")}, 256 << 20},
		"an unbounded one":    {fstest.MapFS{"proc/meminfo": machine, "sys/fs/cgroup/memory.max": text("max\n")}, 4 << 30},
		"one of version 1":    {fstest.MapFS{"sys/fs/cgroup/memory/memory.limit_in_bytes": text("1073741824")}, 512 << 20},
		"one above the whole": {fstest.MapFS{"proc/meminfo": machine, "sys/fs/cgroup/memory/memory.limit_in_bytes": text("9223372036854771712")}, 4 << 30},
		"an address space": {fstest.MapFS{"proc/meminfo": machine, "proc/self/status": text("VmSize:\t 1048576 kB\n"),
			"proc/self/limits": text("Max address space         4294967296           unlimited            bytes\n")}, 512 << 20},
		"an unlimited one": {fstest.MapFS{"proc/meminfo": machine,
			"proc/self/limits": text("Max address space         unlimited            unlimited            bytes\n")}, 4 << 30},
		"a service": {fstest.MapFS{"proc/meminfo": machine, "proc/self/cgroup": text("0::/system.slice/leat.service\n"),
			"sys/fs/cgroup/system.slice/leat.service/memory.max": text("1073741824\n")}, 512 << 20},
		"a group around it": {fstest.MapFS{"proc/meminfo": machine, "proc/self/cgroup": text("0::/system.slice/leat.service\n"),
			"sys/fs/cgroup/system.slice/leat.service/memory.max": text("max\n"),
			"sys/fs/cgroup/system.slice/memory.max":              text("2147483648\n")}, 1 << 30},
		"a service of version 1": {fstest.MapFS{"proc/meminfo": machine, "proc/self/cgroup": text("7:cpu:/a\n4:memory:/leat\n"),
			"sys/fs/cgroup/memory/leat/memory.limit_in_bytes": text("1073741824\n"),
			"sys/fs/cgroup/memory/a/memory.limit_in_bytes":    text("1024\n")}, 512 << 20},
	} {
		var s Settings
		if err := s.checkMemory(c.files); err != nil || s.StateBytes != c.want {
			t.Errorf("%s: %d, %v, want %d", name, s.StateBytes, err, c.want)
		}
		s = Settings{MemoryBytes: 1 << 30}
		if err := s.checkMemory(c.files); err != nil || s.StateBytes != min(c.want, 512<<20) {
			t.Errorf("%s with a limit of 1 GiB: %d, %v", name, s.StateBytes, err)
		}
	}
}
