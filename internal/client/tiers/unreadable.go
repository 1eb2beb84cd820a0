package tiers

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
)

// The protocol has no errors for a store. A broker reports an outage as a failed disk, a lost object as a corrupt
// record, and a store that hangs not at all. The functions here find out when the store is to blame.

// earliestLocal is the timestamp with which ListOffsets asks for the first offset on a broker's disk (KIP-405).
const earliestLocal = -4

// ExplainRead returns why a record that only the store has does not arrive. cause is the broker's error, or nil if it
// has sent neither records nor an error.
func ExplainRead(ctx context.Context, cl *client.Client, p kadm.Partition, offset int64, cause error) *failure.Error {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()

	var usage Usage
	status, _ := Describe(ctx, cl, Options{Topics: []string{p.Topic}}) // the client may lack the right
	if topic := status.Topic(p.Topic); topic != nil {
		for _, partition := range topic.Partitions {
			if partition.Partition == p.Partition {
				usage = partition.usage()
			}
		}
	}

	f := blame(cl, usage, cause)
	f.What = fmt.Sprintf("could not read partition %d of %s from offset %d", p.Partition, p.Topic, offset)
	return f
}

// ExplainSearch returns a failure if the store has made a search by time in some topics fail with err, and otherwise
// err itself. It works even after the deadline of ctx.
func ExplainSearch(ctx context.Context, cl *client.Client, err error, topics ...string) error {
	timedOut := errors.Is(err, context.DeadlineExceeded)
	if !timedOut && !errors.Is(err, kerr.KafkaStorageError) && !errors.Is(err, kerr.CorruptMessage) {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), brokerTimeout)
	defer cancel()

	var usage Usage
	status, _ := Describe(ctx, cl, Options{Topics: topics}) // the client may lack the right
	if status != nil && status.Enabled() {
		usage = status.Total()
		if usage.Read == nil {
			return err
		}
	} else if timedOut || !hasRemoteRecords(ctx, cl, topics) {
		return err
	}

	f := blame(cl, usage, err)
	f.What = "could not search by time"
	return f
}

// Watch tells a consumer that gets no errors from its library when reads from the store fail.
type Watch struct {
	// Topics are what the consumer reads.
	Topics []string

	futile bool // the cluster has no store, or the client may not ask
	told   bool
}

// News describes an outage for people, once. Otherwise it returns "".
func (w *Watch) News(ctx context.Context, cl *client.Client) string {
	if w.futile {
		return ""
	}
	status, err := Describe(ctx, cl, Options{Topics: w.Topics})
	if err != nil {
		return ""
	}

	outage := status.Total().Read
	isNew := outage != nil && !w.told
	w.told = outage != nil
	w.futile = !status.Enabled()
	if !isNew {
		return ""
	}
	return outage.Text("reads from the store of tiered storage", cl.Now())
}

// blame describes what the store does wrong, with as many details as usage has.
func blame(cl *client.Client, usage Usage, cause error) *failure.Error {
	const where = "the records are in the store of tiered storage"
	if errors.Is(cause, kerr.CorruptMessage) {
		f := &failure.Error{
			Code: failure.CodeBroker,
			Why:  where + ", where an object is missing or damaged",
			Try:  "klamm cluster health, which names the object",
		}
		if usage.Read != nil {
			f.Why += ": " + usage.Read.Error
			f.Try = "put the object back, or start after its records"
		}
		return f
	}

	f := &failure.Error{Code: failure.CodeBroker, Why: where + ", which does not answer", Try: "klamm cluster health"}
	if cause == nil && usage.Read == nil {
		f.Why += " in time"
		f.Try += ", or a longer --timeout"
	}

	// Uploads notice an outage before the first reader does.
	if outage := joinOutages(usage.Read, usage.Upload); outage != nil {
		f.Why += fmt.Sprintf("; it has failed %s: %s", Since(outage.Failure, cl.Now()), outage.Error)
	}
	return f
}

// hasRemoteRecords reports whether some records of the topics are only in the store.
func hasRemoteRecords(ctx context.Context, cl *client.Client, topics []string) (found bool) {
	// Partitions without an answer do not count. The starts come last, so that retention cannot make a difference.
	locals, _ := cl.Admin.ListOffsetsAfterMilli(ctx, earliestLocal, topics...)
	starts, _ := cl.Admin.ListStartOffsets(ctx, topics...)

	starts.Each(func(start kadm.ListedOffset) {
		local, ok := locals.Lookup(start.Topic, start.Partition)
		found = found || ok && start.Err == nil && local.Err == nil && start.Offset < local.Offset
	})
	return found
}
