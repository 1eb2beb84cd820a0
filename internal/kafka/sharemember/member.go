// Package sharemember is a member of a share group (KIP-932) that can ask for more records while it holds others.
// franz-go's member cannot: each of its polls settles the records of the last one, so one slow job idles all places.
//
// It asks one broker at a time, and only for as many records as its caller has room for. So no record waits in a buffer,
// where it would use up its lock and its deliveries.
package sharemember

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/errclass"
	"github.com/klamm/klamm/internal/kafka/member"
)

const (
	// requestTimeout is longer than a broker waits for its share coordinator.
	requestTimeout = 15 * time.Second
	closeTimeout   = 3 * time.Second
	retryPause     = 250 * time.Millisecond
	refusalPause   = 5 * time.Second
	// eagerTime is how long a new member asks for its first partitions more often than the coordinator suggests.
	eagerTime = 10 * time.Second

	leaveEpoch = -1
)

// ErrOtherType says that a group of another type has the name.
var ErrOtherType = errors.New("it exists, and is not a share group; choose another name")

// Options configure a Member.
type Options struct {
	// Group is the share group, and Topics are what the member reads.
	Group  string
	Topics []string
	// MaxBytes limits a response, except for its first batch. 0 means 1 MiB.
	MaxBytes int32
	// Memory decompresses batches. Nil means without a budget.
	Memory Memory
	// AnswersAll says that the caller gives a verdict on every record, however long that takes. Fetch then does not return
	// a record a second time while the caller has it, and the verdict counts for the latest delivery.
	AnswersAll bool
}

// ClientOption returns what a member's client needs. A broker takes a member's records back when its connection closes.
func ClientOption() kgo.Opt { return kgo.ConnIdleTimeout(15 * time.Minute) }

// Member is a member of a share group. One goroutine at a time may call Fetch, and any may call the other methods.
type Member struct {
	cl   *kgo.Client
	o    Options
	id   string
	stop func() // ends the heartbeats, and waits for that
	// answered is closed once the group has accepted or refused the member.
	answered chan struct{}

	// Only heartbeats use these.
	coordinator *member.Coordinator
	epoch       int32

	routes routes
	leases leases

	mu       sync.Mutex // guards what follows
	assigned []partition
	sessions map[int32]*session // by broker
	// groupErr and fetchErr are the errors of the last heartbeat and of the last round of fetches.
	groupErr, fetchErr error
}

type partition struct {
	topic [16]byte
	index int32
}

// Start returns a member that joins its group in the background, so Fetch reports a refusal. cl needs ClientOption, and must
// not fetch anything else. The caller must call Close.
func Start(cl *kgo.Client, o Options) *Member {
	var id [16]byte
	_, _ = rand.Read(id[:]) // it never fails

	o.MaxBytes = cmp.Or(o.MaxBytes, 1<<20)
	if o.Memory == nil {
		o.Memory = unlimited{kgo.DefaultDecompressor()}
	}

	m := &Member{
		cl:          cl,
		o:           o,
		id:          base64.RawURLEncoding.EncodeToString(id[:]),
		coordinator: member.NewCoordinator(cl, o.Group),
		answered:    make(chan struct{}),
		sessions:    map[int32]*session{},
		leases:      leases{answersAll: o.AnswersAll, all: map[position]*lease{}},
	}

	staying, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { m.stay(staying) })
	m.stop = func() {
		cancel()
		wg.Wait()
	}

	return m
}

// Join is like Start, and waits until the group has accepted the member.
func Join(ctx context.Context, cl *kgo.Client, o Options) (m *Member, err error) {
	m = Start(cl, o)

	select {
	case <-m.answered:
		err = m.Problem()
	case <-ctx.Done():
		err = cmp.Or(m.Problem(), ctx.Err())
	}
	if err != nil {
		m.Close()
		return nil, err
	}

	return m, nil
}

// Problem returns the outage that keeps the member from some records, or nil.
func (m *Member) Problem() error {
	m.mu.Lock()
	defer m.mu.Unlock()

	return cmp.Or(m.groupErr, m.fetchErr)
}

// Close releases the records that the member holds, and leaves the group. If that fails, the brokers do it later.
func (m *Member) Close() {
	m.stop()

	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()

	var wg sync.WaitGroup
	defer wg.Wait()

	m.mu.Lock()
	for _, s := range m.sessions {
		wg.Go(func() { s.close(ctx) })
	}
	m.mu.Unlock()

	m.epoch = leaveEpoch
	_, _ = m.heartbeat(ctx)
}

func (m *Member) stay(ctx context.Context) {
	joined := time.Now()
	announce := sync.OnceFunc(func() { close(m.answered) })

	for pause := time.Duration(0); backoff.Sleep(ctx, pause); {
		interval, err := m.heartbeat(ctx)

		m.mu.Lock()
		m.groupErr = err
		eager := len(m.assigned) == 0 && time.Since(joined) < eagerTime
		m.mu.Unlock()

		if err == nil || isFatal(err) {
			announce()
		}

		switch {
		case isFatal(err):
			pause = refusalPause
		case eager:
			pause = retryPause
		default:
			pause = max(interval, retryPause)
		}
	}
}

// heartbeat returns the time until the next one.
func (m *Member) heartbeat(ctx context.Context) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	request := kmsg.NewPtrShareGroupHeartbeatRequest()
	request.GroupID, request.MemberID = m.o.Group, m.id
	request.MemberEpoch = m.epoch
	if m.epoch == 0 {
		request.SubscribedTopicNames = m.o.Topics
	}

	response, err := request.RequestWith(ctx, m.coordinator)
	if err == nil {
		err = errorOf(response.ErrorCode, response.ErrorMessage)
	}
	if m.epoch == 0 && errors.Is(err, kerr.GroupIDNotFound) {
		err = ErrOtherType
	}
	if err != nil {
		m.coordinator.Forget()
		m.epoch = 0 // a lost response may have had an assignment, and joining again gets it
		return 0, fmt.Errorf("group %s: %w", m.o.Group, err)
	}

	m.epoch = response.MemberEpoch
	if response.Assignment != nil {
		m.assign(response.Assignment)
	}
	return time.Duration(response.HeartbeatIntervalMillis) * time.Millisecond, nil
}

func (m *Member) assign(assignment *kmsg.ShareGroupHeartbeatResponseAssignment) {
	var assigned []partition
	for _, topic := range assignment.TopicPartitions {
		for _, index := range topic.Partitions {
			assigned = append(assigned, partition{topic.TopicID, index})
		}
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.assigned = assigned
}

// errorOf returns the error for a code, with the broker's message.
func errorOf(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err != nil && message != nil && *message != "" {
		return fmt.Errorf("%s: %w", *message, err)
	}

	return err
}

// isFatal reports whether waiting would not help.
func isFatal(err error) bool {
	for _, fatal := range []error{ErrOtherType, errUnreadable, kerr.GroupMaxSizeReached, kerr.UnsupportedVersion} {
		if errors.Is(err, fatal) {
			return true
		}
	}

	return errclass.IsPermanent(err)
}
