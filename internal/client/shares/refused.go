package shares

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
)

// isRefusal reports whether an error is about the content of a batch, so that other records can still be written.
func isRefusal(err error) bool {
	return errors.Is(err, kerr.InvalidRecord) || errors.Is(err, kerr.MessageTooLarge) ||
		errors.Is(err, kerr.RecordListTooLarge)
}

// deliverSingly writes the records of refused batches one by one. A letter whose own record is refused is appended to
// its topic again, because only the beginning of a partition can be deleted.
func (d *redrive) deliverSingly(ctx context.Context) error {
	for _, l := range d.letters {
		if l.unwritten == nil {
			continue
		}
		if err := ctx.Err(); err != nil {
			return err
		}

		refused, f := d.writeCopy(ctx, l.unwritten)
		if f == nil {
			d.Written++
			continue
		}
		if !refused {
			return f
		}

		if _, keeping := d.writeCopy(ctx, l.source); keeping != nil {
			keeping.Why = fmt.Sprintf("a refused job could not be appended to %s again, so another run repeats "+
				"the jobs around it: %s\n%s", d.From, keeping.Why, f.Why)
			return keeping
		}
		d.kept++
		d.refusal = cmp.Or(d.refusal, f)
	}

	return nil
}

// writeCopy writes a copy of a record in a batch of its own.
func (d *redrive) writeCopy(ctx context.Context, r *kgo.Record) (refused bool, f *failure.Error) {
	w := records.NewWriter(ctx, d.cl, nil, d.o.Note)
	defer w.Close()

	w.Write(&kgo.Record{Topic: r.Topic, Partition: r.Partition, Key: r.Key, Value: r.Value, Headers: r.Headers}, nil)
	w.Flush()
	return isRefusal(w.Err()), w.Failure(r.Topic)
}

// keptFailure reports the letters that deliverSingly has kept, if there are any.
func (d *redrive) keptFailure() error {
	if d.refusal == nil {
		return nil
	}

	d.refusal.What = fmt.Sprintf("moved %s back, and kept %s in %s",
		humanize.Count(d.Written, "dead job"), humanize.Count(d.kept, "refused job"), d.From)
	d.refusal.Try = fmt.Sprintf("klamm consume %s -o start:end; klamm topic config %s", d.From, d.group)
	return d.refusal
}
