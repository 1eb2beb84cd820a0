package mirrors

import (
	"context"
	"log/slog"
	"sync"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/security/auth"
)

const (
	replicas = 3
	// maxWrite allows the status of about 200,000 partitions.
	maxWrite = 16 << 20
	// segmentBytes lets compaction remove outdated status soon, because each command reads the whole topic.
	segmentBytes = 16 << 20
)

// NewLog returns the log of StateTopic, which needs Run, and the state that it keeps.
func NewLog(config *client.Config, logger *slog.Logger) (*statelog.Log, *State) {
	state := NewState()
	return statelog.New(statelog.Options{
		Client:            config,
		Topic:             StateTopic,
		Stakes:            "all mirrors would be gone, and their topics would stay read-only",
		NeverCopied:       true,
		ReplicationFactor: replicas,
		MaxRecordBytes:    maxWrite,
		SegmentBytes:      segmentBytes,
		Logger:            logger,
	}, state), state
}

// Store reads and changes the mirrors of a cluster. Reading needs the right to read StateTopic. Changing also needs the rights to
// write it, to describe its configuration, and to use its name as a transactional id.
type Store struct {
	cl      *client.Client
	log     *statelog.Log
	state   *State
	stop    context.CancelFunc
	running sync.WaitGroup
}

// Open returns the store of a cluster. It creates nothing, and the caller must close it.
func Open(cl *client.Client) *Store { return open(cl, withoutGroups) }

// OpenHandle returns the stored state of a mirror's counterpart in the cluster of cl, and its store, which the caller must close.
func OpenHandle(cl *client.Client, home Handle) (*Store, Handle) {
	s := open(cl, func(*State) {})
	return s, Handle{Log: s.log, State: s.state, Name: home.Name, ID: home.ID}
}

func withoutGroups(s *State) { s.withoutGroups = true }

func open(cl *client.Client, configure func(*State)) *Store {
	ctx, stop := context.WithCancel(context.Background())
	s := &Store{cl: cl, stop: stop}
	s.log, s.state = NewLog(cl.Config, slog.New(slog.DiscardHandler))
	configure(s.state)
	s.running.Go(func() { s.log.Run(ctx) })
	return s
}

// Close closes the store's connections.
func (s *Store) Close() {
	s.stop()
	s.running.Wait()
}

// List describes all mirrors, sorted by name.
func (s *Store) List(ctx context.Context) (all []*Description, err error) {
	err = s.view(ctx, func() error {
		for _, name := range s.state.Names() {
			all = append(all, Describe(s.state.Mirror(name), s.cl.Now()))
		}
		return nil
	})
	return all, err
}

// Describe describes one mirror.
func (s *Store) Describe(ctx context.Context, name string) (d *Description, err error) {
	err = s.view(ctx, func() error {
		m, err := s.find(name)
		if err == nil {
			d = Describe(m, s.cl.Now())
		}
		return err
	})
	return d, err
}

// view calls read with the current state.
func (s *Store) view(ctx context.Context, read func() error) (err error) {
	if err = client.Forbidden(ctx, auth.Read, auth.Topic, StateTopic); err == nil {
		err = s.log.Sync(ctx)
	}
	if err != nil {
		return failure.Wrap(err, "could not read the mirrors from topic %s", StateTopic)
	}

	s.log.View(func() { err = read() })
	return err
}

// update writes the records that decide returns. An error of decide is returned as it is.
func (s *Store) update(ctx context.Context, decide func() ([]statelog.Record, error)) error {
	ctx, cancel := context.WithTimeout(ctx, s.cl.Timeout)
	defer cancel()

	var refusal error
	err := s.log.Update(ctx, func() (records []statelog.Record, _ error) {
		records, refusal = decide()
		return records, refusal
	})
	if err != nil && refusal == nil {
		return failure.Wrap(err, "could not write to topic %s", StateTopic)
	}
	return err
}

func (s *Store) find(name string) (*Stored, error) {
	if m := s.state.Mirror(name); m != nil {
		return m, nil
	}
	return nil, failure.Missing("mirror", name, "klamm mirror list", s.state.Names())
}
