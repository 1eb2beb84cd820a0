package java

import (
	"context"
	"sync"

	"github.com/klamm/klamm/internal/service/connect/store"
)

// offsetFile lets Java's worker use the offset file of a standalone worker. Two processes cannot share that file, so
// the JVM has a topic. The file stays in charge: it fills the topic before a connector starts, and then follows it.
// A nil offsetFile does nothing.
type offsetFile struct {
	file, topic *store.Offsets

	mu   sync.Mutex      // guards lent, and keeps the copies in order
	lent map[string]bool // the connectors whose newest offsets are in the topic
}

// lend copies the offsets of a connector to the topic, unless they are there.
func (f *offsetFile) lend(ctx context.Context, name string) error {
	if f == nil {
		return nil
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	if f.lent[name] {
		return nil
	}
	if err := f.file.CopyTo(ctx, f.topic, name); err != nil {
		return err
	}

	f.lent[name] = true
	return nil
}

// save copies what the JVM has committed to the file. After that, the file no longer follows the connectors in ended.
func (f *offsetFile) save(ctx context.Context, ended ...string) error {
	if f == nil {
		return nil
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	for name := range f.lent {
		if err := f.topic.CopyTo(ctx, f.file, name); err != nil {
			return err
		}
	}

	for _, name := range ended {
		delete(f.lent, name)
	}
	return nil
}
