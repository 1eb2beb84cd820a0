package recordcmd

import (
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/keys"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/subjects"
)

// printLatest prints the last record of each key, one topic after another.
func (o *consuming) printLatest(
	ctx context.Context, c *cobra.Command, cl *client.Client, topics []string, committed bool, sink *Sink,
) error {
	a := o.app
	progress := a.Progress("", 0)
	defer progress.Done()

	options := keys.LatestOptions{Range: o.span, Uncommitted: !committed}
	if o.span.Unset {
		options.Range = records.Range{}
	}
	options.Partitions, options.NoSecrets = o.Partitions, !o.ShowSecrets
	options.Note = func(format string, args ...any) {
		progress.Done()
		a.Say(format, args...)
	}

	// The bar would get between records on the same terminal.
	draw := SearchProgress(progress)
	options.Progress = func(searched, total int64) {
		if sink.Records == 0 || !a.Pretty() {
			draw(searched, total)
		}
	}

	var err error
	if options.Identity, err = o.decoding.keyIdentity(ctx, c); err != nil {
		return err
	}

	printRecord := func(r *kgo.Record) error {
		if sink.Records == 0 {
			progress.Done()
		}
		if err := sink.Print(r); err != nil || sink.Records != o.count {
			return err
		}
		return records.ErrStop
	}

	var partly error
	for _, topic := range topics {
		switch err := keys.Latest(ctx, cl, topic, options, printRecord); {
		case errors.Is(err, records.ErrStop):
			return partly
		case err != nil && ctx.Err() != nil: // unlike records that are followed, these rows have an end
			return failure.Wrap(ctx.Err(), "stopped before the last key of topic %s", topic)
		case err != nil && failure.From(err).Code != failure.CodePartly:
			return err
		case err != nil:
			partly = cmp.Or(partly, err)
		}
	}
	return partly
}

// keyIdentity returns a keys.LatestOptions.Identity for which a key is the same under all ids of its schema, or nil without
// --decode.
func (d *Decoding) keyIdentity(ctx context.Context, c *cobra.Command) (func(*kgo.Record) ([]byte, error), error) {
	if !d.on {
		return nil, nil
	}

	registry, err := d.app.Registry(c)
	if err != nil {
		return nil, err
	}

	decoder := registry.NewDecoder(true, false)
	return func(r *kgo.Record) ([]byte, error) {
		decoded, err := decoder.Decode(ctx, r)
		if _, keepsBytes := errors.AsType[*subjects.RecordError](err); keepsBytes {
			err = nil
		}
		return decoded.Key, err
	}, nil
}
