package records

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/process/budget"
)

// Outcome is what has become of the transaction that wrote a record.
type Outcome string

// The outcomes of transactions.
const (
	Committed Outcome = "committed"
	Aborted   Outcome = "aborted"
	// Undecided says that the transaction is open, or comes after one that is. No reader of committed records has seen it yet.
	Undecided Outcome = "open"
	// Unknown says that the partition could not be read again.
	Unknown Outcome = "unknown"
)

// outcomeBytes is how much of a partition Outcomes fetches at once.
const outcomeBytes = 256 << 10

// Position is the place of a record in its topic.
type Position struct {
	Partition int32 `json:"partition"`
	Offset    int64 `json:"offset"`
}

// Transactional returns the positions of the records that were written in transactions.
func Transactional(all []*kgo.Record) (positions []Position) {
	for _, r := range all {
		if r.Attrs.IsTransactional() {
			positions = append(positions, Position{r.Partition, r.Offset})
		}
	}

	return positions
}

// Outcomes returns the outcome for each of some records of a topic. Brokers tell only readers of committed records which
// transactions were aborted, so it fetches the records' batches again.
func Outcomes(ctx context.Context, cl *client.Client, topic string, positions []Position) map[Position]Outcome {
	if len(positions) == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, cl.Timeout)
	defer cancel()

	outcomes := make(map[Position]Outcome, len(positions))
	for _, p := range positions {
		outcomes[p] = Unknown
	}

	details, err := LookUp(ctx, cl, []string{topic})
	if err != nil {
		return outcomes
	}

	byPartition := map[int32][]int64{}
	for _, p := range positions {
		byPartition[p.Partition] = append(byPartition[p.Partition], p.Offset)
	}
	for _, partition := range slices.Sorted(maps.Keys(byPartition)) {
		offsets := byPartition[partition]
		slices.Sort(offsets)

		for len(offsets) > 0 {
			found := fetchOutcomes(ctx, cl, details[topic], partition, offsets)
			if len(found) == 0 {
				break
			}

			for i, outcome := range found {
				outcomes[Position{partition, offsets[i]}] = outcome
			}
			offsets = offsets[len(found):]
		}
	}

	return outcomes
}

// fetchOutcomes returns the outcomes of as many of some sorted offsets as one fetch covers, or none if that fails.
func fetchOutcomes(
	ctx context.Context, cl *client.Client, topic kadm.TopicDetail, partition int32, offsets []int64,
) []Outcome {
	leader := topic.Partitions[partition].Leader
	if leader < 0 {
		return nil
	}

	ctx, account := budget.Scope(ctx)
	defer account.Close()
	if account.Charge(fetchedRecords, outcomeBytes) != nil {
		return nil
	}

	probe := fetch.Probe{
		Topic:     fetch.Topic{Name: topic.Topic, ID: topic.ID},
		Partition: partition,
		Offset:    offsets[0],
		MaxBytes:  outcomeBytes,
		Committed: true,
	}
	got, err := probe.Send(ctx, cl.Broker(int(leader)))
	if err != nil || got.ErrorCode != 0 {
		return nil
	}
	if offsets[0] >= got.LastStableOffset {
		return slices.Repeat([]Outcome{Undecided}, len(offsets))
	}

	batches, err := fetch.BatchesOf(got)
	if err != nil {
		return nil
	}

	covered, _ := slices.BinarySearch(offsets, batches.Next)
	found := slices.Repeat([]Outcome{Aborted}, covered)
	for {
		batch, err := batches.Take()
		if err != nil {
			return nil
		}
		if batch == nil {
			return found
		}

		first, _ := slices.BinarySearch(offsets, batch.BaseOffset())
		for i := first; i < covered && offsets[i] < batch.NextOffset(); i++ {
			found[i] = Committed
		}
	}
}

// OutcomeOf returns the outcome for one record. One that was not written in a transaction counts as committed.
func OutcomeOf(ctx context.Context, cl *client.Client, r *kgo.Record) Outcome {
	outcomes := Outcomes(ctx, cl, r.Topic, Transactional([]*kgo.Record{r}))
	return cmp.Or(outcomes[Position{r.Partition, r.Offset}], Committed)
}
