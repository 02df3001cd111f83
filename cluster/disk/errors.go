package disk

import (
	"errors"
	"fmt"
	"strings"
	"syscall"

	"leat/internal/fault"
	"leat/log"
)

// Remedy returns what an operator can do about a disk error, "" for other errors.
func Remedy(err error) string {
	switch {
	case errors.Is(err, syscall.ENOSPC):
		return "free some space, then start the node again"
	case errors.Is(err, syscall.EDQUOT):
		return "free some space or raise the quota, then start the node again"
	case errors.Is(err, syscall.EROFS):
		return "see the kernel's log for the reason, make the file system writable, then start the node again"
	case errors.Is(err, syscall.EIO):
		return "see the kernel's log and check the disk before you start the node again"
	}
	return ""
}

// Explain adds the remedy to a disk error and, if the disk is full, the free space. The message has one line. It
// returns other errors unchanged.
func Explain(files log.FS, dir string, err error) error {
	advice := Remedy(err)
	if advice == "" {
		return err
	}
	kind, code := fault.Internal, "internal"
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		kind, code = fault.DiskFull, "disk_full"
		if files, ok := files.(StatFS); ok {
			if free, _, err := files.Space(dir); err == nil {
				advice = fmt.Sprintf("the disk of %s has %d KiB left: %s", dir, free>>10, advice)
			}
		}
	}
	explained := fault.New(kind, code, "%w; %s", err, advice)
	explained.Message = strings.ReplaceAll(explained.Message, "\n", "; ")
	return explained
}
