package engine

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
)

const (
	// processIDFile is next to the database, and holds processIDLength characters.
	processIDFile   = "process-id"
	processIDLength = 16
	// committedFile is empty, and exists once the instance has committed offsets.
	committedFile = "committed"
)

// identity is what a state directory says about its instance.
type identity struct {
	dir string // empty if the state is in memory
	// id lets an instance abort its own open transactions and replace its own members at once after a crash.
	id        string
	committed atomic.Bool
}

// load reads the identity, or creates one.
func (i *identity) load() error {
	if i.dir == "" {
		return i.renew()
	}

	if _, err := os.Stat(filepath.Join(i.dir, committedFile)); err == nil {
		i.committed.Store(true)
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

// hasCommitted and noteCommit are safe for concurrent use.
func (i *identity) hasCommitted() bool { return i.committed.Load() }

func (i *identity) noteCommit() {
	if !i.committed.Swap(true) && i.dir != "" {
		_ = os.WriteFile(filepath.Join(i.dir, committedFile), nil, 0o600) // it only serves a warning
	}
}

// isProcessID reports whether rand.Text could have returned id. A damaged one may be invalid in a transactional id.
func isProcessID(id []byte) bool {
	return len(id) == processIDLength && len(bytes.Trim(id, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567")) == 0
}
