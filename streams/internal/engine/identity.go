package engine

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
)

const (
	// processIDFile is next to the database, and holds processIDLength characters.
	processIDFile   = "process-id"
	processIDLength = 16
	// committedFile has a line TOPIC for each topic for which the instance has committed an offset, and TOPIC/N for each such
	// partition.
	committedFile = "committed"
)

// identity is what a state directory says about its instance.
type identity struct {
	dir string // empty if the state is in memory
	// id lets an instance abort its own open transactions and replace its own members at once after a crash.
	id string

	mu sync.Mutex // guards committed
	// committed has the topics of committedFile with their partitions. A topic without any stands for all of them.
	committed map[string]map[int32]bool
}

// load reads the identity, or creates one.
func (i *identity) load() error {
	if i.dir == "" {
		return i.renew()
	}

	lines, _ := os.ReadFile(filepath.Join(i.dir, committedFile)) // a new instance has none
	for line := range strings.FieldsSeq(string(lines)) {
		topic, number, _ := strings.Cut(line, "/")
		partitions := i.partitionsOf(topic)
		if n, err := strconv.ParseInt(number, 10, 32); err == nil {
			partitions[int32(n)] = true
		}
	}

	stored, err := os.ReadFile(filepath.Join(i.dir, processIDFile))
	if errors.Is(err, fs.ErrNotExist) || err == nil && !isProcessID(stored) {
		return i.renew()
	}

	i.id = string(stored)
	return err
}

// renew replaces the id.
func (i *identity) renew() error {
	i.id = rand.Text()[:processIDLength]
	if i.dir == "" {
		return nil
	}

	return os.WriteFile(filepath.Join(i.dir, processIDFile), []byte(i.id), 0o600)
}

// partitionsOf returns the entry of a topic in committed, which it creates if need be.
func (i *identity) partitionsOf(topic string) map[int32]bool {
	if i.committed == nil {
		i.committed = map[string]map[int32]bool{}
	}
	if i.committed[topic] == nil {
		i.committed[topic] = map[int32]bool{}
	}
	return i.committed[topic]
}

// committedTopics returns the topics for which the instance has ever committed an offset.
func (i *identity) committedTopics() []string {
	i.mu.Lock()
	defer i.mu.Unlock()

	return slices.Collect(maps.Keys(i.committed))
}

// hasCommitted reports whether the instance has ever committed an offset for a partition.
func (i *identity) hasCommitted(topic string, partition int32) bool {
	i.mu.Lock()
	defer i.mu.Unlock()

	partitions, known := i.committed[topic]
	return partitions[partition] || known && len(partitions) == 0
}

func (i *identity) noteCommit(topic string, partition int32) {
	i.mu.Lock()
	defer i.mu.Unlock()

	partitions := i.partitionsOf(topic)
	if partitions[partition] {
		return
	}

	partitions[partition] = true
	if i.dir == "" {
		return
	}

	// Without the file, the instance only knows as little as a new one.
	if f, err := os.OpenFile(filepath.Join(i.dir, committedFile), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600); err == nil {
		_, _ = fmt.Fprintf(f, "\n%[1]s\n%[1]s/%d", topic, partition)
		_ = f.Close()
	}
}

// isProcessID reports whether rand.Text could have returned id. A damaged one may be invalid in a transactional id.
func isProcessID(id []byte) bool {
	return len(id) == processIDLength && len(bytes.Trim(id, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567")) == 0
}
