package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"leat/internal/fault"
	"leat/log"
)

// The watermark file records where the log begins and up to where it has been synced. It has two slots of one sector
// each, which are written and synced in turn, so that one of them is always valid.
//
//	slot, 512 bytes, little endian
//	 0          8           12      16        24                32          40    60     64
//	┌──────────┬───────────┬───────┬─────────┬─────────────────┬───────────┬─────┬──────┬─────┐
//	│"LEATWMRK"│version u32│ zeros │write u64│first segment u64│end LSN u64│zeros│CRC32C│zeros│
//	└──────────┴───────────┴───────┴─────────┴─────────────────┴───────────┴─────┴──────┴─────┘
//	CRC32C covers bytes 0..59.
//	The valid slot with the higher write number counts. Segments before the first one are left over from a removal.
//	A log that ends before the end LSN has lost bytes that had been synced.
const (
	watermarkID   = "LEATWMRK"
	watermarkName = "watermark"
)

type watermark struct {
	write uint64
	first uint64
	end   uint64
}

func (w watermark) put(p []byte) {
	clear(p[:sectorSize])
	le := binary.LittleEndian
	copy(p, watermarkID)
	le.PutUint32(p[8:], plainVersion)
	le.PutUint64(p[16:], w.write)
	le.PutUint64(p[24:], w.first)
	le.PutUint64(p[32:], w.end)
	le.PutUint32(p[60:], checksum(0, p[:60]))
}

func parseWatermark(p []byte) (w watermark, version uint32) {
	le := binary.LittleEndian
	if len(p) < headerSize || string(p[:8]) != watermarkID || le.Uint32(p[60:]) != checksum(0, p[:60]) {
		return watermark{}, 0
	}
	return watermark{write: le.Uint64(p[16:]), first: le.Uint64(p[24:]), end: le.Uint64(p[32:])}, le.Uint32(p[8:])
}

// watermarkFile is the open watermark file with what was written to it last.
type watermarkFile struct {
	dir  string
	fs   log.FS
	file log.File
	last watermark
}

// load opens the file. It returns found = false if there is none.
func (w *watermarkFile) load() (found bool, err error) {
	name := filepath.Join(w.dir, watermarkName)
	file, err := w.fs.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("open raft log watermark: %w", err)
	}
	w.file = file
	var p [2 * sectorSize]byte
	if size, err := file.Size(); err != nil {
		return false, fmt.Errorf("read raft log watermark: %w", err)
	} else if size >= int64(len(p)) {
		if err := readFull(file, p[:], 0); err != nil {
			return false, fmt.Errorf("read raft log watermark: %w", err)
		}
	}
	valid := false
	for slot := range 2 {
		mark, version := parseWatermark(p[slot*sectorSize:])
		if version > plainVersion {
			return false, unknownVersion(name, version)
		}
		if version != 0 && (!valid || mark.write > w.last.write) {
			w.last, valid = mark, true
		}
	}
	if !valid {
		return false, corrupt(name, 0, "neither slot of the watermark is valid")
	}
	return true, nil
}

// create creates the file with both slots valid and renames it into place, so that a file without a valid slot is
// always a damaged one.
func (w *watermarkFile) create(mark watermark) error {
	name := filepath.Join(w.dir, watermarkName)
	temp := name + tempSuffix
	file, err := w.fs.Create(temp)
	if err != nil {
		return fmt.Errorf("create raft log watermark: %w", err)
	}
	w.file, w.last = file, mark
	var p [2 * sectorSize]byte
	mark.put(p[:])
	mark.put(p[sectorSize:])
	if _, err = file.WriteAt(p[:], 0); err == nil {
		err = file.Sync()
	}
	if err == nil {
		err = w.fs.Rename(temp, name)
	}
	if err == nil {
		err = w.fs.SyncDir(w.dir)
	}
	if err != nil {
		return fmt.Errorf("create raft log watermark: %w", err)
	}
	return nil
}

// save writes a watermark durably. The log has been synced up to end.
func (w *watermarkFile) save(first, end uint64) error {
	mark := watermark{write: w.last.write + 1, first: first, end: end}
	var p [sectorSize]byte
	mark.put(p[:])
	_, err := w.file.WriteAt(p[:], int64(mark.write%2)*sectorSize)
	if err == nil {
		err = w.file.Sync()
	}
	if err != nil {
		return fmt.Errorf("write raft log watermark: %w", err)
	}
	w.last = mark
	return nil
}

func (w *watermarkFile) close() error {
	if w.file == nil {
		return nil
	}
	return w.file.Close()
}

func readFull(file log.File, p []byte, pos int64) error {
	n, err := file.ReadAt(p, pos)
	if n == len(p) {
		return nil
	}
	return err
}

func corrupt(name string, pos int64, format string, args ...any) *fault.Error {
	what := fmt.Sprintf(format, args...)
	return fault.New(fault.Corrupt, "raft_log_corrupt", "%s, byte %d: %s", name, pos, what).
		With("file", name).With("offset", pos)
}

func truncated(name string, pos int64, format string, args ...any) *fault.Error {
	what := fmt.Sprintf(format, args...)
	return fault.New(fault.Corrupt, "log_truncated", "%s, byte %d: %s", name, pos, what).
		With("file", name).With("offset", pos)
}

func unknownVersion(name string, version uint32) *fault.Error {
	return fault.New(fault.Unsupported, "raft_log_version",
		"%s has format version %d, this program knows up to %d", name, version, formatVersion)
}
