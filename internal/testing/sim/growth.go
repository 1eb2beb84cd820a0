package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/growth"
)

// The topic that grows, and its clients.
const (
	grownTopic      = "grown"
	grownPartitions = 3
	grownKeys       = 24
	grownProducers  = 2
)

// grownGroups start at the end of a partition in which they have no offset. The first is active by its members, and the
// second by its name.
var grownGroups = []string{"grown-readers", "connect-grown"}

// grower doubles the partitions of a topic twice, while producers write keys and groups read them with a backlog. Each group
// must get every record, and each producer's records for a key in order.
type grower struct {
	r *run

	mu       sync.Mutex // guards what follows
	acked    map[keyedRecord]bool
	groups   map[string]*deliveries
	problems []string
}

// keyedRecord is a record of the topic. A producer numbers its records.
type keyedRecord struct{ producer, key, number int }

// deliveries is what a group has got.
type deliveries struct {
	seen map[keyedRecord]bool
	last map[[2]int]int // the highest number, by producer and key
}

func newGrower(r *run) *grower {
	g := &grower{r: r, acked: map[keyedRecord]bool{}, groups: map[string]*deliveries{}}
	for _, name := range grownGroups {
		g.groups[name] = &deliveries{seen: map[keyedRecord]bool{}, last: map[[2]int]int{}}
	}
	return g
}

// prepare creates the topic, and gives the groups their first offsets.
func (g *grower) prepare() error {
	if err := g.r.create(grownTopic, grownPartitions); err != nil {
		return err
	}

	cl := g.r.load.client("admin")
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()

	var starts kadm.Offsets
	for partition := range int32(grownPartitions) {
		starts.AddOffset(grownTopic, partition, 0, -1)
	}
	for _, name := range grownGroups {
		for kadm.NewClient(cl).CommitAllOffsets(ctx, name, starts) != nil {
			if !client.Sleep(ctx, 50*time.Millisecond) {
				return fmt.Errorf("group %s cannot commit", name)
			}
		}
	}
	return nil
}

// start starts the clients. Those in sending end with ctx, and the others with late.
func (g *grower) start(ctx, late context.Context, sending, others *sync.WaitGroup) {
	for i := range grownProducers {
		sending.Go(func() { g.produce(ctx, late, i) })
	}
	sending.Go(func() { g.grow(ctx) })

	for i := range 3 {
		others.Go(func() { g.consume(late, grownGroups[i%2], i) })
	}
}

func (g *grower) rand(stream int) *rand.Rand {
	return rand.New(rand.NewPCG(g.r.load.seed, uint64(300+stream)))
}

func (g *grower) problem(format string, args ...any) {
	if len(g.problems) < 5 {
		g.problems = append(g.problems, fmt.Sprintf(format, args...))
	}
}

// produce uses the default partitioner. Its batches wait, and it learns of new partitions late.
func (g *grower) produce(ctx, late context.Context, producer int) {
	dice := g.rand(producer)
	cl := g.r.load.client(fmt.Sprint("keyed", producer),
		kgo.MetadataMaxAge(time.Duration(3+dice.IntN(15))*time.Second),
		kgo.ProducerLinger(time.Duration(dice.IntN(2000))*time.Millisecond),
		kgo.ProduceRequestTimeout(5*time.Second))
	defer cl.Close()

	for number := 1; client.Sleep(ctx, time.Duration(20+dice.IntN(200))*time.Millisecond); number++ {
		sent := keyedRecord{producer: producer, key: dice.IntN(grownKeys), number: number}
		record := &kgo.Record{
			Topic: grownTopic,
			Key:   fmt.Append(nil, sent.key),
			Value: fmt.Append(nil, sent.producer, sent.key, sent.number),
		}

		cl.Produce(late, record, func(_ *kgo.Record, err error) {
			g.mu.Lock()
			defer g.mu.Unlock()

			if err == nil {
				g.acked[sent] = true
			}
		})
	}

	_ = cl.Flush(late) // a record without an answer is not expected
}

// grow asks again after each failure, also while the last growth holds partitions.
func (g *grower) grow(ctx context.Context) {
	cl := g.r.load.commands("grower")
	defer cl.Client.Close()

	dice := g.rand(10)
	for count := 2 * grownPartitions; count <= 4*grownPartitions; count *= 2 {
		if !client.Sleep(ctx, time.Duration(5+dice.IntN(10))*time.Second) {
			return
		}

		for {
			if t, err := topics.FindOne(ctx, cl, grownTopic); err == nil && len(t.Partitions) >= count {
				break
			}

			topics.Grow(ctx, cl, []kadm.TopicDetail{{Topic: grownTopic}}, count, false)
			if !client.Sleep(ctx, time.Second) {
				return
			}
		}
	}
}

// consume is a member that falls behind in one partition after another, and commits what it has got.
func (g *grower) consume(ctx context.Context, group string, member int) {
	dice := g.rand(20 + member)
	options := []kgo.Opt{
		kgo.ConsumerGroup(group),
		kgo.ConsumeTopics(grownTopic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()),
		kgo.DisableAutoCommit(),
		kgo.MetadataMaxAge(time.Duration(2+dice.IntN(10)) * time.Second),
	}
	if g.r.load.seed%2 == 0 {
		options = append(options, kgo.ServerSideBalancer())
	}
	cl := g.r.load.client(fmt.Sprint("keyed-reader", member), options...)
	defer cl.Close()

	var paused map[string][]int32
	for nextPause := time.Now(); client.Sleep(ctx, 500*time.Millisecond); {
		if time.Now().After(nextPause) {
			cl.ResumeFetchPartitions(paused)
			paused = map[string][]int32{grownTopic: {dice.Int32N(2 * grownPartitions)}}
			cl.PauseFetchPartitions(paused)
			nextPause = time.Now().Add(time.Duration(dice.IntN(15)) * time.Second)
		}

		polling, cancel := context.WithTimeout(ctx, time.Second)
		cl.PollFetches(polling).EachRecord(func(r *kgo.Record) { g.deliver(group, r) })
		cancel()

		_ = cl.CommitUncommittedOffsets(ctx) // the next one covers these too
	}
}

// deliver checks the order of first deliveries. A rebalance may repeat records.
func (g *grower) deliver(group string, r *kgo.Record) {
	g.mu.Lock()
	defer g.mu.Unlock()

	var got keyedRecord
	if _, err := fmt.Sscan(string(r.Value), &got.producer, &got.key, &got.number); err != nil {
		g.problem("grown-garbage: partition %d has %q at offset %d", r.Partition, r.Value, r.Offset)
		return
	}

	d, source := g.groups[group], [2]int{got.producer, got.key}
	if d.seen[got] {
		return
	}
	if later := d.last[source]; later > got.number {
		g.problem("grown-disorder: at %s, group %s got %+v from %d:%d after number %d",
			time.Since(g.r.load.began), group, got, r.Partition, r.Offset, later)
	}

	d.seen[got] = true
	d.last[source] = max(d.last[source], got.number)
}

// finish waits until the groups have got everything, and returns what went wrong.
func (g *grower) finish(ctx context.Context) []string {
	// With a wrong clock, a broker cannot tell old batches from new ones, and waits for as long as one may be kept.
	for end := time.Now().Add(patience + growth.RefreshTime); g.countUnseen() > 0 && time.Now().Before(end); {
		time.Sleep(time.Second)
	}

	if unseen := g.countUnseen(); unseen > 0 {
		cl := g.r.load.commands("grower")
		defer cl.Client.Close()

		held, err := topics.Growths(ctx, cl, grownTopic)
		return []string{fmt.Sprintf("grown-unseen: the groups lack %d records; held: %+v (%v)", unseen, held, err)}
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Clone(g.problems)
}

func (g *grower) countUnseen() (n int) {
	g.mu.Lock()
	defer g.mu.Unlock()

	for _, d := range g.groups {
		for record := range g.acked {
			if !d.seen[record] {
				n++
			}
		}
	}
	return n
}
