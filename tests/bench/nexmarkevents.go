//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"

	"leat/client"
	"leat/examples/nexmark"
)

// nexmarkEvents are the first events of Nexmark. Each kind has a directory of files for Flink, and a topic with a
// partition for each processor. Blocks of events go to the files and partitions in turn.
type nexmarkEvents struct {
	name   string // of the directory, and the prefix of the topics
	number int
	rate   int64 // see nexmark.Generator
	noBids bool  // leave them out
	files  int   // of each kind; 0 if Flink does not read them
	onNode bool  // false if only Flink reads them

	written [nexmark.Bid + 1]int // by kind
}

// readBy returns the number of events in the topics of a query.
func (e *nexmarkEvents) readBy(spec nexmark.Spec) (events int) {
	for kind, written := range e.written {
		if spec.Reads(nexmark.Kind(kind)) {
			events += written
		}
	}
	return events
}

// write generates the events, and writes them to their files and topics.
func (n *nexmarkBench) write(e *nexmarkEvents) error {
	for kind := range nexmark.Bid + 1 {
		dir := filepath.Join(n.data, e.name, kind.Topic())
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return fmt.Errorf("write the events for Flink: %w", err)
		}
		if kind == nexmark.Bid && e.noBids {
			continue
		}
		if err := n.writeKind(e, kind, dir); err != nil {
			return fmt.Errorf("write the events to %s and its topic: %w", dir, err)
		}
	}
	return nil
}

func (n *nexmarkBench) writeKind(e *nexmarkEvents, kind nexmark.Kind, dir string) (err error) {
	topic, partitions := e.name+"-"+kind.Topic(), runtime.NumCPU()
	if e.onNode {
		if _, err := n.leat.client.CreateTopic(n.ctx, topic, &partitions); err != nil {
			return err
		}
	}
	files := make([]*os.File, e.files)
	for i := range files {
		if files[i], err = os.Create(filepath.Join(dir, fmt.Sprint(i, ".json"))); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, files[i].Close()) }()
	}
	const blockLines = 1000
	var lines []byte
	for next, block := int64(0), 0; next < int64(e.number) && err == nil; block++ {
		for lines = lines[:0]; next < int64(e.number) && e.written[kind] < (block+1)*blockLines; next++ {
			if nexmark.KindOf(next) == kind {
				lines, _ = nexmark.Generator{Rate: e.rate}.Append(lines, next)
				lines = append(lines, '\n')
				e.written[kind]++
			}
		}
		if e.files > 0 {
			_, err = files[block%e.files].Write(lines)
		}
		if err == nil && e.onNode && len(lines) > 0 {
			_, err = n.leat.client.ProduceLines(n.ctx, topic, lines, client.ProduceOptions{Partition: new(block % partitions)})
		}
	}
	return err
}

// writeSideInput writes what q13 looks up to the node, and to a file for Flink, whose path it returns.
func (n *nexmarkBench) writeSideInput() (string, error) {
	var lines []byte
	var writers sync.WaitGroup
	keys, errs := make(chan [2]string), make([]error, 64)
	for i := range errs {
		writers.Go(func() {
			for entry := range keys {
				if errs[i] == nil {
					_, errs[i] = n.leat.client.KV("side_input").Put(n.ctx, entry[0], []byte(strconv.Quote(entry[1])),
						client.WriteOptions{})
				}
			}
		})
	}
	for key, value := range nexmark.SideInput {
		keys <- [2]string{key, value}
		lines = fmt.Appendf(lines, "%s\t%s\n", key, value)
	}
	close(keys)
	writers.Wait()
	path := filepath.Join(n.data, "side-input")
	return path, errors.Join(append(errs, os.WriteFile(path, lines, 0o600))...)
}
