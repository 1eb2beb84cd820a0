package catalog

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/statelog"
)

// ErrStale says that somebody else has changed the catalog since it was read.
var ErrStale = errors.New("the catalog has changed")

// maxChangeBytes limits the records of one statement.
const maxChangeBytes = 8 << 20

// Log is where a Store keeps its records. *statelog.Log is one.
type Log interface {
	Sync(ctx context.Context) error
	View(f func())
	Mirror() error
	Update(ctx context.Context, decide func() ([]statelog.Record, error)) error
}

// Store reads and changes the catalog. It is safe for concurrent use.
type Store struct {
	log Log

	mu      sync.Mutex
	current *Catalog
	shared  bool          // somebody has current, so a record needs a copy
	changed chan struct{} // closed by the next record
}

// Topic returns the name of the command topic of a service.
func Topic(serviceID string) string { return "_klamm-sql-" + serviceID + "commands" }

// Open returns the catalog store of a service and the log behind it. The caller must run the log. The command topic is created by
// the first change.
func Open(config *client.Config, serviceID string, replicationFactor int16, logger *slog.Logger) (*Store, *statelog.Log) {
	s := newStore()
	log := statelog.New(statelog.Options{
		Client:            config,
		Topic:             Topic(serviceID),
		Stakes:            "all streams, tables and queries are gone, and the state of the queries is removed",
		ReplicationFactor: replicationFactor,
		MaxRecordBytes:    maxChangeBytes,
		Logger:            logger,
	}, s)
	s.log = log
	return s, log
}

// InMemory returns a store that keeps its records nowhere.
func InMemory() *Store {
	s := newStore()
	s.log = &memoryLog{store: s}
	return s
}

func newStore() *Store { return &Store{current: New(), changed: make(chan struct{})} }

// Current returns the catalog as far as it was read, and a channel that is closed when it changes.
func (s *Store) Current() (c *Catalog, changed <-chan struct{}) {
	s.log.View(func() { c, changed = s.share() })
	return c, changed
}

func (s *Store) share() (*Catalog, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.shared = true
	return s.current, s.changed
}

// Read returns a catalog with every change that was acknowledged before the call.
func (s *Store) Read(ctx context.Context) (*Catalog, error) {
	if err := s.log.Sync(ctx); err != nil {
		return nil, err
	}
	c, _ := s.Current()
	return c, nil
}

// Mirror returns a *mirrored.Error if the command topic is a mirror. Nothing can change then, and its queries run in the source.
func (s *Store) Mirror() error { return s.log.Mirror() }

// Commit writes records that were decided on a catalog, all or none. It returns ErrStale if that is no longer the latest.
func (s *Store) Commit(ctx context.Context, base *Catalog, records []statelog.Record) error {
	// JSON can be written deeper than it can be read, for example, and one unreadable record would block all later changes.
	trial := New()
	for _, r := range records {
		if err := trial.Apply(r.Key, r.Value); err != nil {
			return fmt.Errorf("the record %s could not be read again: %w; simplify the statement", r.Key, err)
		}
	}

	head := Head{Sequence: base.Head.Sequence + 1, Token: rand.Text()}
	return s.log.Update(ctx, func() ([]statelog.Record, error) {
		switch c, _ := s.share(); {
		case c.Head == head:
			return nil, nil
		case c.Head != base.Head:
			return nil, ErrStale
		}
		return append(records[:len(records):len(records)], Put(HeadRecord, "", head)), nil
	})
}

// CheckReadable returns an error if the catalog lacks a record, so that a change could destroy something.
func (c *Catalog) CheckReadable() error {
	for key, err := range c.Unreadable {
		return fmt.Errorf("the record %s of the command topic is unreadable: %w; nothing can change until this server is upgraded, "+
			"or the key is deleted", key, err)
	}
	return nil
}

// Apply implements statelog.State.
func (s *Store) Apply(key, value []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.shared {
		s.current, s.shared = s.current.Clone(), false
	}
	close(s.changed)
	s.changed = make(chan struct{})
	return s.current.Apply(key, value)
}

// Reset implements statelog.State.
func (s *Store) Reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current, s.shared = New(), false
}

type memoryLog struct {
	mu    sync.Mutex
	store *Store
}

// Sync implements Log.
func (*memoryLog) Sync(context.Context) error { return nil }

// Mirror implements Log.
func (*memoryLog) Mirror() error { return nil }

// View implements Log.
func (l *memoryLog) View(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

// Update implements Log.
func (l *memoryLog) Update(_ context.Context, decide func() ([]statelog.Record, error)) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	records, err := decide()
	for _, r := range records {
		err = errors.Join(err, l.store.Apply(r.Key, r.Value))
	}
	return err
}
