// Package group makes a goroutine a member of an application's group, which shares out the tasks. It uses a streams group
// (KIP-1071) where the broker has them, and a classic group with its own assignor elsewhere.
package group

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/kafka/member"
	"github.com/klamm/klamm/streams/internal/task"
)

const (
	// rebalanceTimeout is how long the group waits for a member to give up a task.
	rebalanceTimeout = time.Minute
	// requestTimeout limits a request that the coordinator answers at once.
	requestTimeout = 3 * time.Second
	retryDelay     = 100 * time.Millisecond
)

// ErrFenced says that the member has lost its tasks. A new member may join.
var ErrFenced = errors.New("the group has removed this member")

// errNoStreamsGroup says that the group has to be a classic one.
var errNoStreamsGroup = errors.New("no streams group")

// Options configure a Member.
type Options struct {
	// Client is only for this member, because a join blocks its connection.
	Client   *kgo.Client
	Topology *task.Topology
	Sizes    task.Sizes
	// Process is the same for the members of a process, and Name is unique. Both should survive a restart: then the member replaces
	// its predecessor at once. Name must also be the client id.
	Process, Name string
	// Endpoint is the host:port at which the process answers queries, or "".
	Endpoint string
	// Standbys is the number of standby replicas of each task with state.
	Standbys int
	// Classic rules out a streams group.
	Classic bool
	// SessionTimeout is for a classic group.
	SessionTimeout time.Duration
	// Changed gets a signal, without blocking, when there is a new assignment.
	Changed chan<- struct{}
	Logger  *slog.Logger
}

// Assignment is what a member should run.
type Assignment struct {
	Active, Standby []task.ID
	// Endpoints has the endpoint of each process in the group.
	Endpoints []string
	// Version counts the assignments of a member.
	Version int `json:"-"`
}

// Member is a member of the group. Its methods are safe for concurrent use.
type Member struct {
	o           Options
	released    chan struct{}         // signals that claimed has shrunk
	coordinator *member.Coordinator   // only Run uses it
	placement   materialize.Placement // as of the last join; only Run uses it

	mu         sync.Mutex      // guards what follows
	classic    *member.Classic // nil in a streams group; otherwise it replaces id and epoch
	id         string
	epoch      int32
	assignment Assignment
	claimed    []task.ID // active tasks that were assigned, and may still be running
}

// NewMember returns a member that has not joined yet.
func NewMember(o Options) *Member {
	return &Member{
		o:           o,
		released:    make(chan struct{}, 1),
		coordinator: member.NewCoordinator(o.Client, o.Topology.ApplicationID),
	}
}

// Run joins the group, and leaves it when ctx ends. The caller must have stopped its tasks by then.
func (m *Member) Run(ctx context.Context) error {
	err := errNoStreamsGroup
	// A streams group refuses a member with other sources, and members see a new topic at different times. It
	// would also give a view a task for each partition.
	if !m.o.Classic && !m.o.Topology.HasPatterns() && !m.o.Topology.IsPool() {
		err = m.runStreams(ctx)
	}
	if errors.Is(err, errNoStreamsGroup) {
		err = m.runClassic(ctx)
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// Identity returns what a commit has to carry. The epoch changes while the member keeps its tasks.
func (m *Member) Identity() (id string, epoch int32) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.classic != nil {
		return m.classic.Identity()
	}

	return m.id, m.epoch
}

// Assignment returns the latest assignment.
func (m *Member) Assignment() Assignment {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.assignment
}

// Applied says that only the active tasks of an assignment are running, so that other members may take the rest.
func (m *Member) Applied(a Assignment) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if a.Version == m.assignment.Version && len(m.claimed) > len(a.Active) {
		m.claimed = a.Active
		cadence.Wake(m.released)
	}
}

func (m *Member) setIdentity(id string, epoch int32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.id, m.epoch = id, epoch
}

func (m *Member) assign(a Assignment) {
	m.mu.Lock()
	defer m.mu.Unlock()
	a.Version = m.assignment.Version + 1
	m.assignment, m.claimed = a, slices.Clone(m.claimed)
	for _, id := range a.Active {
		if !slices.Contains(m.claimed, id) {
			m.claimed = append(m.claimed, id)
		}
	}
	cadence.Wake(m.o.Changed)
}

func (m *Member) claims() []task.ID {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.claimed
}

// pause waits for d, and reports whether the member has released a task first.
func (m *Member) pause(ctx context.Context, d time.Duration) (released bool) {
	select {
	case <-m.released:
		return true
	case <-time.After(d):
	case <-ctx.Done():
	}
	return false
}
