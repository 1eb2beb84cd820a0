package erasures

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/points"
)

// NewRequest returns a name for the erasures of one command.
func NewRequest() string { return strings.ToLower(rand.Text()[:10]) }

// Apply appends the deletes, and has the controller accept the erasure. It returns the id for AwaitHidden.
//
// The deletes come first. If the erasure then fails, the keys are deleted and a repeated command finds their records again.
// In the other order it would find nothing, and the views and sinks would keep their rows.
func (p *Plan) Apply(ctx context.Context, cl *client.Client, request string) (erasing.ID, error) {
	if err := p.checkAccepted(ctx, cl); err != nil {
		return 0, failure.Wrap(err, "nothing was erased from topic %s", p.Topic)
	}

	firstDeletes, err := p.appendDeletes(ctx, cl)
	if err != nil {
		return 0, failure.Wrap(err, "nothing was erased from topic %s, because the deletes could not be appended", p.Topic)
	}

	id, err := Submit(ctx, cl, request, p.target.ID, p.parts(firstDeletes))
	if err != nil {
		f := failure.Wrap(err, "could not erase all the records of topic %s", p.Topic)
		f.Try = cmp.Or(f.Try, "the same command again, which finds the records that are left")
		return 0, f
	}
	return id, nil
}

// checkAccepted returns the refusal that the erasure would get, so that nobody without the right to it deletes keys.
func (p *Plan) checkAccepted(ctx context.Context, cl *client.Client) error {
	check := &erasing.Check{TopicID: points.UUID(p.target.ID), Size: p.Records + len(p.whole)}
	_, err := askAny(ctx, cl, erasing.Query{Check: check})
	return err
}

// appendDeletes appends a tombstone for each key that loses all records, and returns the first offset in each partition.
func (p *Plan) appendDeletes(ctx context.Context, cl *client.Client) (first map[int32]int64, err error) {
	if p.Deletes == 0 {
		return nil, nil
	}

	producer, err := kgo.NewClient(append(cl.Opts(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RecordDeliveryTimeout(max(cl.Timeout, time.Second)))...)
	if err != nil {
		return nil, err
	}
	defer producer.Close()

	var deletes []*kgo.Record
	for k := range p.whole {
		deletes = append(deletes, &kgo.Record{Topic: p.Topic, Partition: k.partition, Key: []byte(k.key)})
	}

	first = map[int32]int64{}
	for _, result := range producer.ProduceSync(ctx, deletes...) {
		if result.Err != nil {
			return nil, result.Err
		}

		r := result.Record
		if known, ok := first[r.Partition]; !ok || r.Offset < known {
			first[r.Partition] = r.Offset
		}
	}
	return first, nil
}

// parts returns what the cluster is asked to erase. A key covers the records before the first delete in its partition, since
// each of those is followed by its own. Without deletes, it covers the records up to the last one that was found.
func (p *Plan) parts(firstDeletes map[int32]int64) (parts []erasure.Part) {
	keys := map[int32][]erasure.Key{}
	for k, last := range p.whole {
		before := erasure.Record{Offset: max(last.Offset+1, firstDeletes[k.partition]), Epoch: last.Epoch}
		if p.Deletes > 0 {
			before.Epoch = max(last.Epoch, p.target.Partitions[k.partition].LeaderEpoch)
		}
		keys[k.partition] = append(keys[k.partition], erasure.Key{Digest: erasure.DigestOf([]byte(k.key)), Before: before})
	}

	for _, partition := range slices.Sorted(maps.Keys(p.found)) {
		var all []erasure.Record
		for offset, r := range p.found[partition] {
			all = append(all, erasure.Record{Offset: offset, Epoch: r.epoch})
		}
		parts = append(parts, erasure.Part{Partition: partition, Records: erasure.NewSet(all...), Keys: erasure.NewKeys(keys[partition]...)})
	}
	return parts
}

// hideTimeout is the least time that AwaitHidden waits. A broker that has just failed is fenced within it.
const hideTimeout = 30 * time.Second

// AwaitHidden returns once every broker that serves clients knows the erasures of a request up to an id, and the store has
// their lists. From then on no reader and no restore gets their records.
func AwaitHidden(ctx context.Context, cl *client.Client, request string, last erasing.ID) error {
	ctx, cancel := context.WithTimeout(ctx, max(cl.Timeout, hideTimeout))
	defer cancel()

	confirmed := map[int32]bool{}
	awaited := "no broker has answered"
	for pause := backoff.New(5*time.Millisecond, 500*time.Millisecond); ; {
		if brokers, err := brokersOf(ctx, cl); err == nil {
			reason := awaitedFor(ctx, cl, slices.DeleteFunc(brokers, func(b int32) bool { return confirmed[b] }), request, last, confirmed)
			if reason == "" {
				return nil
			}
			if ctx.Err() == nil {
				awaited = reason
			}
		}

		if !pause.Wait(ctx) {
			return &failure.Error{
				Code: failure.CodeTimeout,
				What: fmt.Sprintf("erasure %s is accepted and goes on, but its records can still be read or restored", request),
				Why:  awaited,
				Try:  "klamm topic erasures --request " + request + " --wait",
			}
		}
	}
}

// awaitedFor asks some brokers, notes those that need no further question, and says what is still missing, or returns "".
func awaitedFor(
	ctx context.Context, cl *client.Client, brokers []int32, request string, last erasing.ID, confirmed map[int32]bool,
) (reason string) {
	var silent []int32
	for broker, answer := range askAll(ctx, cl, brokers, erasing.Filter{Request: request, Pending: true}) {
		if answer == nil || answer.Latest < last {
			silent = append(silent, broker)
			continue
		}

		confirmed[broker] = true
		for _, s := range answer.Erasures {
			if s.Waits.Store {
				confirmed[broker] = false
				reason = cmp.Or(s.Problem, reason, "the store does not have its list yet")
			}
		}
	}

	if len(silent) > 0 {
		slices.Sort(silent)
		return fmt.Sprintf("%s not confirmed it", brokersHave(silent))
	}
	return reason
}

func brokersHave(ids []int32) string {
	if len(ids) == 1 {
		return fmt.Sprintf("broker %d has", ids[0])
	}
	return fmt.Sprintf("brokers %s have", strings.Join(client.Map(ids, func(id int32) string { return fmt.Sprint(id) }), ", "))
}

// answerTimeout is how long askAll waits for a broker.
const answerTimeout = 3 * time.Second

// askAll returns the lists of some brokers. It has nil for each that does not answer.
func askAll(ctx context.Context, cl *client.Client, brokers []int32, f erasing.Filter) map[int32]*erasing.Answer {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()

	answers := make([]*erasing.Answer, len(brokers))
	var asking sync.WaitGroup
	for i, broker := range brokers {
		asking.Go(func() { answers[i], _ = ask(ctx, cl, broker, erasing.Query{List: &f}) })
	}
	asking.Wait()

	byBroker := map[int32]*erasing.Answer{}
	for i, broker := range brokers {
		byBroker[broker] = answers[i]
	}
	return byBroker
}
