package records

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/kafka/kgotxn"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/objectstore"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// fault is what a store does before it reads records.
type fault func(context.Context) error

func refuse(context.Context) error { return errors.New("connection refused") }

func lose(context.Context) error { return objectstore.ErrNotFound }

func delayBy(d time.Duration) fault {
	return func(ctx context.Context) error {
		client.Sleep(ctx, d)
		return ctx.Err()
	}
}

type faultyStore struct {
	objectstore.Store
	fault atomic.Pointer[fault]
}

func (s *faultyStore) GetRange(ctx context.Context, key string, offset int64, into []byte) error {
	if f := s.fault.Load(); f != nil {
		if err := (*f)(ctx); err != nil {
			return fmt.Errorf("read %s: %w", key, err)
		}
	}
	return s.Store.GetRange(ctx, key, offset, into)
}

func clientOf(t *testing.T, c *testcluster.Cluster, opts ...kgo.Opt) *client.Client {
	connection := c.Client(t, opts...)
	return &client.Client{Client: connection, Admin: kadm.NewClient(connection), Timeout: 30 * time.Second, Now: time.Now}
}

// withFaultyStore runs a test in a bubble, on a topic t whose only record is in the store.
func withFaultyStore(t *testing.T, f fault, test func(*testing.T, *client.Client, *faultyStore)) {
	oneRecord := func(t *testing.T, c *testcluster.Cluster) int64 {
		if err := c.Client(t).ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("v")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		return 1
	}
	withFilledStore(t, f, oneRecord, test)
}

// withFilledStore is withFaultyStore with the records that fill writes to t.
func withFilledStore(t *testing.T, f fault, fill func(*testing.T, *testcluster.Cluster) (end int64),
	test func(*testing.T, *client.Client, *faultyStore)) {
	synctest.Test(t, func(t *testing.T) {
		store := &faultyStore{Store: objectstore.NewMemory()}
		c := testcluster.New(t, 1, objectstore.KeyEnable+"=true", objectstore.KeyRoot+"=/unused",
			"remote.log.manager.task.interval.ms=1000", "log.retention.check.interval.ms=1000")
		c.Store = store
		c.Start()
		c.CreateTopic(t, "t", 1, 1, tiering.KeyEnable+"=true", "local.retention.ms=1")

		cl := clientOf(t, c)
		end := fill(t, c)
		c.Until(t, "the records have left the disk", func(ctx context.Context) bool {
			status, _ := tiers.Describe(ctx, cl, tiers.Options{})
			return status.Topic("t") != nil && status.Topic("t").Partitions[0].LocalStart == end
		})

		store.fault.Store(&f)
		test(t, cl, store)
	})
}

// count scans t within the client's timeout, as a SQL statement does.
func count(t *testing.T, cl *client.Client, q Query) (n int, err error) {
	ctx, cancel := context.WithTimeout(t.Context(), cl.Timeout)
	defer cancel()

	q.Topics = []string{"t"}
	err = Scan(ctx, cl, q, func(*kgo.Record) error {
		n++
		return nil
	})
	return n, err
}

func expectText(t *testing.T, got any, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(fmt.Sprint(got), part) {
			t.Errorf("%q lacks %q", fmt.Sprint(got), part)
		}
	}
}

const storeIsDown = "in the store of tiered storage, which does not answer"

func TestASlowStoreLosesNoRecords(t *testing.T) {
	withFaultyStore(t, delayBy(5*time.Second), func(t *testing.T, cl *client.Client, _ *faultyStore) {
		if n, err := count(t, cl, Query{Range: Whole()}); n != 1 || err != nil {
			t.Errorf("got %d records, and %v", n, err)
		}
	})
}

// Each aborted transaction leaves a gap. A pause for each of them would exceed the client's timeout.
func TestManyAbortsInTheStoreDoNotHoldUpARead(t *testing.T) {
	const transactions = 1000

	abortEveryOther := func(t *testing.T, c *testcluster.Cluster) int64 {
		producer := c.Client(t, kgo.TransactionalID("x"), kgo.ProducerLinger(0))
		for i := range transactions {
			err := errors.Join(
				producer.BeginTransaction(),
				producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(),
				kgotxn.End(t.Context(), producer, i%2 == 0),
			)
			if err != nil {
				t.Fatal(err)
			}
		}
		return 2 * transactions // with their markers
	}

	withFilledStore(t, delayBy(20*time.Millisecond), abortEveryOther, func(t *testing.T, cl *client.Client, _ *faultyStore) {
		n, err := count(t, cl, Query{Range: Whole(), ReadOptions: ReadOptions{Committed: true}})
		if n != transactions/2 || err != nil {
			t.Errorf("got %d records, and %v", n, err)
		}
	})
}

func TestAReadSaysWhatIsWrongWithTheStore(t *testing.T) {
	sinceTime := Range{From: AtTime(1), To: Whole().To}
	down := []string{storeIsDown, "failed since 2000-01-01T", "connection refused"}
	lost := []string{"in the store of tiered storage, where an object is missing", tiering.LogExtension}

	for name, c := range map[string]struct {
		fault  fault
		within Range
		want   []string
	}{
		"down":            {refuse, Whole(), down},
		"hanging":         {delayBy(time.Hour), Whole(), []string{storeIsDown + " in time"}},
		"lost":            {lose, Whole(), lost},
		"down, by time":   {refuse, sinceTime, down},
		"hanging by time": {delayBy(time.Hour), sinceTime, []string{storeIsDown}},
		"lost, by time":   {lose, sinceTime, lost},
	} {
		t.Run(name, func(t *testing.T) {
			withFaultyStore(t, c.fault, func(t *testing.T, cl *client.Client, _ *faultyStore) {
				_, err := count(t, cl, Query{Range: c.within})
				expectText(t, err, c.want...)
			})
		})
	}
}

func TestAReadWithoutAnEndSaysOnceThatItWaitsForTheStore(t *testing.T) {
	withFaultyStore(t, refuse, func(t *testing.T, cl *client.Client, store *faultyStore) {
		time.AfterFunc(20*time.Second, func() { store.fault.Store(nil) })

		var notes []string
		note := func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) }
		n, err := count(t, cl, Query{ReadOptions: ReadOptions{Limit: 1, Note: note}})
		if n != 1 || err != nil || len(notes) != 1 {
			t.Fatalf("got %d records, %v, and the notes %q", n, err, notes)
		}
		expectText(t, notes[0], "waiting for partition 0 of t", storeIsDown)
	})
}

func TestMembersOfGroupsHearOfTheStore(t *testing.T) {
	withFaultyStore(t, lose, func(t *testing.T, cl *client.Client, _ *faultyStore) {
		from := AtTime(1)
		member, err := kgo.NewClient(append(cl.Opts(), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"),
			kgo.ConsumeResetOffset(from.ResetOffset()), from.AdjustReset(cl, false))...)
		if err != nil {
			t.Fatal(err)
		}
		defer member.Close()

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		expectText(t, member.PollFetches(ctx).Err(), "an object is missing", tiering.LogExtension)

		watch := tiers.Watch{Topics: []string{"t"}}
		expectText(t, watch.News(t.Context(), cl), "store of tiered storage have failed in t:0 since")
		if again := watch.News(t.Context(), cl); again != "" {
			t.Errorf("it repeats %q", again)
		}
	})
}

func TestAFetcherSaysThatItWaitsForTheStore(t *testing.T) {
	withFaultyStore(t, refuse, func(t *testing.T, cl *client.Client, _ *faultyStore) {
		details, err := LookUp(t.Context(), cl, []string{"t"})
		if err != nil {
			t.Fatal(err)
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var stall error
		fetcher := fetch.New(cl.Client, fetch.Options{PartitionBytes: 1, MemoryBytes: 1, OnStall: func(err error) {
			stall = err
			cancel()
		}})
		fetcher.Open(fetch.Topic{Name: "t", ID: details["t"].ID}, 0, 0, make(chan struct{}, 1))
		fetcher.Run(ctx)

		expectText(t, stall, "offsets 0 to 0 are in the store of tiered storage", "not answered since 2000-01-01T")
	})
}
