package sim

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/keys"
	"github.com/klamm/klamm/internal/client/records"
	kafkafetch "github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/kafka/kgotxn"
)

const (
	// lookedTopic is compacted all the time, or tiered in runs with a store. Its keys are in both partitions.
	lookedTopic      = "looked"
	lookedPartitions = 2
	lookedKeys       = 40
)

// lookups checks that a lookup equals the last committed record of a full scan.
//
// The writers go on meanwhile. So a lookup must give a record that was committed when it ended, and none before the one that
// an earlier scan has found. Once the writers have stopped, it must give exactly what a scan does.
type lookups struct {
	load *load
	// scanned has the latest record of each key that any scan has found. Only the reader uses it.
	scanned map[keyPlace]*kgo.Record

	mu       sync.Mutex // guards what follows
	versions []version  // by their numbers, which the records have in a header
	checked  int        // lookups that had to agree with a scan
	problems []string
}

// keyPlace is a key in a partition.
type keyPlace struct {
	partition int32
	key       string
}

// version is a record that a writer has sent.
type version struct {
	keyPlace
	isDeletion bool
	// mayCommit is false while its transaction is open, and if that was aborted.
	mayCommit bool
}

func newLookups(l *load) *lookups {
	return &lookups{load: l, scanned: map[keyPlace]*kgo.Record{}}
}

// prepare creates the topic.
func (k *lookups) prepare(r *run) error {
	if r.tiers != nil {
		return r.create(lookedTopic, lookedPartitions, "retention.ms=-1")
	}
	return r.create(lookedTopic, lookedPartitions, compacted...)
}

// start runs two writers, and a reader that scans and looks up, until ctx ends.
func (k *lookups) start(ctx, patience context.Context, sending *sync.WaitGroup) {
	sending.Go(func() { k.write(ctx, patience) })
	sending.Go(func() { k.transact(ctx, patience) })
	sending.Go(func() {
		cl := k.load.commands("looker")
		defer cl.Close()

		for client.Sleep(ctx, 500*time.Millisecond) {
			_ = k.compare(ctx, cl) // faults may make it fail, but not lie
		}
	})
}

// next returns some records to write. Most keys are rare, so that their last records are in old segments.
func (k *lookups) next(r *rand.Rand, mayCommit bool) (batch []*kgo.Record) {
	k.mu.Lock()
	defer k.mu.Unlock()

	for range 1 + r.IntN(5) {
		key := r.IntN(1 + r.IntN(lookedKeys))
		v := version{keyPlace{r.Int32N(lookedPartitions), fmt.Sprint(key)}, key%4 == 0 && r.IntN(3) == 0, mayCommit}
		number := binary.AppendVarint(nil, int64(len(k.versions)))
		k.versions = append(k.versions, v)

		record := &kgo.Record{
			Topic:     lookedTopic,
			Partition: v.partition,
			Key:       []byte(v.key),
			Headers:   []kgo.RecordHeader{{Value: number}},
		}
		if !v.isDeletion {
			record.Value = number
		}
		batch = append(batch, record)
	}
	return batch
}

func versionOf(r *kgo.Record) int {
	n, _ := binary.Varint(r.Headers[0].Value)
	return int(n)
}

func (k *lookups) producer(name string, more ...kgo.Opt) *kgo.Client {
	manual := kgo.RecordPartitioner(kgo.ManualPartitioner())
	return k.load.client(name, append(more, manual, kgo.ProducerLinger(0), kgo.ProduceRequestTimeout(5*time.Second))...)
}

// write writes without transactions.
func (k *lookups) write(ctx, patience context.Context) {
	r := rand.New(rand.NewPCG(k.load.seed, 210))
	cl := k.producer("keywriter")
	defer cl.Close()

	for ctx.Err() == nil {
		cl.ProduceSync(patience, k.next(r, true)...)
		time.Sleep(time.Duration(100+r.IntN(500)) * time.Millisecond)
	}
}

// transact writes transactions, keeps them open for a while, and aborts some.
func (k *lookups) transact(ctx, patience context.Context) {
	r := rand.New(rand.NewPCG(k.load.seed, 211))

	for lives := 0; ctx.Err() == nil; lives++ {
		cl := k.producer(fmt.Sprint("keytransactor", lives), kgo.TransactionalID("keytransactor"), kgo.TransactionTimeout(txnTimeout))
		for ctx.Err() == nil && k.transactOnce(patience, cl, r) == nil {
			time.Sleep(time.Duration(r.IntN(1000)) * time.Millisecond)
		}

		cl.Close()
		time.Sleep(100 * time.Millisecond)
	}
}

func (k *lookups) transactOnce(patience context.Context, cl *kgo.Client, r *rand.Rand) error {
	ctx, cancel := context.WithTimeout(patience, 30*time.Second)
	defer cancel()

	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	batch := k.next(r, false)
	commit := cl.ProduceSync(ctx, batch...).FirstErr() == nil && r.IntN(2) == 0
	time.Sleep(time.Duration(r.IntN(500)) * time.Millisecond)

	k.mu.Lock()
	for _, record := range batch {
		k.versions[versionOf(record)].mayCommit = commit
	}
	k.mu.Unlock()

	return kgotxn.End(ctx, cl, commit)
}

// scan returns the last committed record of each key.
func (k *lookups) scan(ctx context.Context, cl *client.Client) (map[keyPlace]*kgo.Record, error) {
	last := map[keyPlace]*kgo.Record{}
	q := records.Query{Topics: []string{lookedTopic}, Range: records.Whole(), ReadOptions: records.ReadOptions{Committed: true}}
	err := records.Scan(ctx, cl, q, func(r *kgo.Record) error {
		last[keyPlace{r.Partition, string(r.Key)}] = r
		return nil
	})
	return last, err
}

// lookUp returns what a lookup of some keys finds.
func (k *lookups) lookUp(ctx context.Context, cl *client.Client, texts []string) (map[keyPlace]*kgo.Record, error) {
	asked := client.Map(texts, func(text string) keys.Key { return keys.Exactly([]byte(text)) })
	results, err := keys.Last(ctx, cl, lookedTopic, asked, keys.Options{})

	last := map[keyPlace]*kgo.Record{}
	for _, result := range results {
		for _, r := range result.Records {
			last[keyPlace{r.Partition, result.Key.Text}] = r
		}
	}
	return last, err
}

// compare scans the topic, and then looks up some keys at a time.
func (k *lookups) compare(ctx context.Context, cl *client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()

	scanned, err := k.scan(ctx, cl)
	if err != nil {
		return err
	}
	for at, r := range scanned {
		if known := k.scanned[at]; known == nil || known.Offset < r.Offset {
			k.scanned[at] = r
		}
	}

	isCurrent := k.leadersAreKnown(ctx, cl)
	for texts := range slices.Chunk(allLookedKeys(), lookedKeys/4) {
		found, err := k.lookUp(ctx, cl, texts)
		if err != nil {
			return err
		}
		k.check(texts, found, isCurrent)
	}
	return nil
}

func allLookedKeys() (texts []string) {
	for key := range lookedKeys {
		texts = append(texts, fmt.Sprint(key))
	}
	return texts
}

// leadersAreKnown reports whether all brokers that answer know the same leader epochs, and no earlier ones than the scans have
// met. A leader that has yet to hear of its successor answers from its own log, as it does for consumers.
func (k *lookups) leadersAreKnown(ctx context.Context, cl *client.Client) bool {
	ctx, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
	defer cancel()

	brokers := cl.DiscoveredBrokers()
	described := make([]*kmsg.MetadataResponseTopic, len(brokers))
	var asking sync.WaitGroup
	for i, broker := range brokers {
		asking.Go(func() { described[i], _ = kafkafetch.Describe(ctx, broker, lookedTopic) })
	}
	asking.Wait()

	epochs := map[int32]int32{}
	for _, topic := range slices.DeleteFunc(described, func(t *kmsg.MetadataResponseTopic) bool { return t == nil }) {
		for _, p := range topic.Partitions {
			if epoch, ok := epochs[p.Partition]; ok && epoch != p.LeaderEpoch {
				return false
			}
			epochs[p.Partition] = p.LeaderEpoch
		}
	}

	for at, r := range k.scanned {
		if epoch, ok := epochs[at.partition]; !ok || epoch < r.LeaderEpoch {
			return false
		}
	}
	return true
}

// check notes what is wrong with a lookup that has just ended. With isCurrent, it has to know all that the scans have found.
func (k *lookups) check(texts []string, found map[keyPlace]*kgo.Record, isCurrent bool) {
	k.mu.Lock()
	defer k.mu.Unlock()

	for at, r := range found {
		v := k.versions[versionOf(r)]
		switch {
		case v.keyPlace != at || v.isDeletion != (r.Value == nil):
			k.problem("lookup-wrong: %+v has %s, which was sent as %+v", at, describeRecord(r), v)
		case !v.mayCommit:
			k.problem("lookup-uncommitted: %+v has %s, whose transaction is open or aborted", at, describeRecord(r))
		}
	}
	if !isCurrent {
		return
	}

	k.checked++
	for at, scanned := range k.scanned {
		r := found[at]
		switch {
		case !slices.Contains(texts, at.key):
		case r == nil && !k.mayBePurged(at):
			k.problem("lookup-missing: %+v is not found, and a scan has found %s", at, describeRecord(scanned))
		case r != nil && (r.Offset < scanned.Offset || r.Offset == scanned.Offset && versionOf(r) != versionOf(scanned)):
			k.problem("lookup-outdated: %+v has %s, and an earlier scan has found %s",
				at, describeRecord(r), describeRecord(scanned))
		}
	}
}

// mayBePurged reports whether a key's last record can be a tombstone. The two writers' records can
// arrive in any order, so every tombstone counts. Three keys in four get none. mu is held.
func (k *lookups) mayBePurged(at keyPlace) bool {
	return slices.ContainsFunc(k.versions, func(v version) bool { return v.keyPlace == at && v.isDeletion && v.mayCommit })
}

// problem notes the first few. mu is held.
func (k *lookups) problem(format string, args ...any) {
	if len(k.problems) < 10 {
		k.problems = append(k.problems, fmt.Sprintf(format, args...))
	}
}

// finish compares once more, after the writers have stopped and the cluster has healed. It reports all problems.
func (k *lookups) finish(ctx context.Context, r *run) {
	cl := k.load.commands("lastlooker")
	defer cl.Close()

	// The markers of the last transaction may still be on their way, and a tombstone may be purged between the two.
	var difference error
	for deadline := time.Now().Add(patience); len(k.problems) == 0 && time.Now().Before(deadline); time.Sleep(time.Second) {
		if difference = k.compareAtRest(ctx, cl); difference == nil {
			break
		}
	}

	if difference != nil {
		k.problem("lookup-differs: %v", difference)
	}
	for _, problem := range k.problems {
		r.problem("%s", problem)
	}
	r.say("%d lookups were compared with a scan, among %d records", k.checked, len(k.versions))
}

func (k *lookups) compareAtRest(ctx context.Context, cl *client.Client) error {
	if err := k.compare(ctx, cl); err != nil {
		return err
	}

	scanned, err := k.scan(ctx, cl)
	if err != nil {
		return err
	}
	found, err := k.lookUp(ctx, cl, allLookedKeys())
	if err != nil {
		return err
	}

	for at, want := range scanned {
		if got := found[at]; got == nil || got.Offset != want.Offset {
			return fmt.Errorf("%+v has %s, and a scan finds %s", at, describeRecord(got), describeRecord(want))
		}
	}
	if len(found) != len(scanned) {
		return fmt.Errorf("lookups find %d records, and a scan finds %d", len(found), len(scanned))
	}
	return nil
}
