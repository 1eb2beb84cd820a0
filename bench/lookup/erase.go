package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// erasure is what it took to erase one key.
type erasure struct {
	took time.Duration
	// segments and bytes are of the whole topic before it.
	segments, rewritten   int
	bytes, rewrittenBytes int64
}

// eraseKey erases the key in the middle of the topic, which has one record, and waits until it has left the disk.
func (t *topic) eraseKey(ctx context.Context, s *setup) (e erasure, err error) {
	before, err := t.segments(s)
	if err != nil {
		return e, err
	}

	began := time.Now()
	key := string(keyOf(t.keys / 2))
	command := exec.CommandContext(ctx, *klamm, "-b", s.broker, "topic", "erase", t.name, "--key", key, "-y", "--wait")
	if out, err := command.CombinedOutput(); err != nil || !bytes.Contains(out, []byte("erased 1 record")) {
		return e, fmt.Errorf("the erasure has failed (%v): %s", err, out)
	}
	e.took = time.Since(began)

	after, err := t.segments(s)
	for name, old := range before {
		e.segments++
		e.bytes += old.Size()

		if !os.SameFile(old, after[name]) {
			e.rewritten++
			e.rewrittenBytes += old.Size()
		}
	}
	return e, err
}

// segments returns the files with the topic's records, by name.
func (t *topic) segments(s *setup) (map[string]os.FileInfo, error) {
	names, _ := filepath.Glob(filepath.Join(s.data, t.name+"-*", "*.log")) // the pattern is valid

	files := map[string]os.FileInfo{}
	for _, name := range names {
		info, err := os.Stat(name)
		if err != nil {
			return nil, err
		}
		files[name] = info
	}
	return files, nil
}
