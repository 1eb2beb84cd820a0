package bulk

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/foundation/backoff"
)

// began is the saved starting point of an import. Its JSON names must not change, because a newer klamm can continue the
// import.
type began struct {
	Version     int             `json:"version"`
	Topic       string          `json:"topic"`
	TopicID     string          `json:"topic_id"`
	Repartition bool            `json:"repartition"`
	Partitions  int32           `json:"partitions"`
	Ends        map[int32]int64 `json:"ends"` // end offsets before the import
	Done        bool            `json:"done"`
	// Records and Checksum describe the input of the last completed import. A later one continues after those records.
	Records  int64  `json:"records,omitempty"`
	Checksum uint32 `json:"checksum,omitempty"`
	// Pending has the settings that the topic gets after the import. A null resets its key.
	Pending map[string]*string `json:"pending,omitempty"`
}

// loadState reads the state of an earlier run, and checks that it can be continued.
func (i *importing) loadState(there bool) error {
	if i.state == "" || *i.dry {
		return nil
	}

	var n began
	switch noted, err := readNote(i.state, &n); {
	case err != nil || !noted || !i.resume && n.Done:
		return err
	case !i.resume:
		return &failure.Error{
			Code: failure.CodeExists,
			What: fmt.Sprintf("an import of this file into topic %s was interrupted", n.Topic),
			Why:  i.state + " has its starting point",
			Try:  "--resume, which continues it, or remove that file to start again",
		}
	case n.Version != 1:
		return i.cannotContinue("the file has the unknown version %d", n.Version)
	case n.Topic != i.topic:
		return i.cannotContinue("it was an import into topic %s", n.Topic)
	case !there || n.TopicID != i.detail.ID.String():
		return i.cannotContinue("topic %s was deleted in the meantime", i.topic)
	case n.Repartition != i.repartition:
		return i.cannotContinue("it was started with another --repartition")
	case n.Partitions != i.size && !n.Done:
		return i.cannotContinue("topic %s had %s, and now has %d",
			i.topic, humanize.Count(n.Partitions, "partition"), i.size)
	}

	i.begun = n
	i.resumed = true
	return nil
}

func (i *importing) cannotContinue(format string, args ...any) error {
	return &failure.Error{
		Code: failure.CodeExists,
		What: "cannot continue the import in " + i.state,
		Why:  fmt.Sprintf(format, args...),
		Try:  "remove that file to start again",
	}
}

// isComplete reports whether an earlier run has imported all records. The export may have grown since.
func (i *importing) isComplete(ctx context.Context) (bool, error) {
	if i.previewed && !i.sameStart {
		return false, i.cannotContinue("the input does not begin with the records that were imported")
	}
	if !i.begun.Done {
		return false, nil
	}

	imported := i.begun.Records
	if imported == 0 {
		var err error
		if imported, err = i.countOldImport(ctx); err != nil {
			return false, err
		}
	}

	if imported < i.summary.records {
		return false, nil
	}
	i.app.Say("this file was already imported into %s; nothing to do", i.topic)
	return true, nil
}

// begin saves the starting point of the import, or continues an interrupted one.
func (i *importing) begin(ctx context.Context) error {
	if i.state == "" {
		return nil
	}
	if i.resumed && !i.begun.Done {
		return i.goOn(ctx)
	}

	ends, err := i.ends(ctx)
	if err != nil {
		return err
	}
	if i.resume && !i.resumed {
		if err := i.mustBeEmpty(ctx, ends); err != nil {
			return err
		}
	}

	i.begun = began{
		Version:     1,
		Topic:       i.topic,
		TopicID:     i.detail.ID.String(),
		Repartition: i.repartition,
		Partitions:  i.size,
		Ends:        ends,
		Records:     i.begun.Records,
		Checksum:    i.begun.Checksum,
		Pending:     i.begun.Pending,
	}
	return writeNote(i.state, i.begun)
}

// finishState notes that the import is complete.
func (i *importing) finishState(imported summary) (err error) {
	i.begun.Done = true
	i.begun.Records = imported.records
	i.begun.Checksum = imported.checksum

	if i.resume {
		err = writeNote(i.state, i.begun)
	} else if i.state != "" {
		err = os.Remove(i.state)
	}
	if err != nil {
		return failure.Input(err, "the import is complete, but %s could not be updated", i.state)
	}
	return nil
}

// mustBeEmpty refuses --resume without a saved starting point if the topic has records, because they may be from the input.
func (i *importing) mustBeEmpty(ctx context.Context, ends map[int32]int64) error {
	firsts, err := i.listOffsets(ctx, i.cl.Admin.ListStartOffsets)
	if err != nil {
		return failure.Wrap(err, "could not read the start offsets of topic %s", i.topic)
	}
	for p, end := range ends {
		if first, ok := firsts[p]; ok && first < end {
			return &failure.Error{
				Code: failure.CodeRefused,
				What: fmt.Sprintf("cannot tell which records of the input topic %s already has", i.topic),
				Why:  fmt.Sprintf("the topic has records, and %s does not exist", i.state),
				Try:  "the command without --resume, which imports everything",
			}
		}
	}
	return nil
}

// ends returns the end offsets of the topic's partitions.
func (i *importing) ends(ctx context.Context) (map[int32]int64, error) {
	ends, err := i.listOffsets(ctx, i.cl.Admin.ListEndOffsets)
	if err != nil {
		return nil, failure.Wrap(err, "could not read the end offsets of topic %s", i.topic)
	}
	return ends, nil
}

// listOffsets lists an offset of each of the topic's partitions. The leaders of a new topic may need a moment until they know
// that they lead, although the brokers name them already.
func (i *importing) listOffsets(
	ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error),
) (map[int32]int64, error) {
	ctx, cancel := context.WithTimeout(ctx, i.app.Timeout())
	defer cancel()
	delays := backoff.New(20*time.Millisecond, time.Second)
	for {
		listed, err := list(ctx, i.topic)
		if err = cmp.Or(err, listed.Error()); err == nil {
			all := map[int32]int64{}
			listed.Each(func(o kadm.ListedOffset) { all[o.Partition] = o.Offset })
			return all, nil
		}
		if !kerr.IsRetriable(err) || !delays.Wait(ctx) {
			return nil, err
		}
	}
}

// goOn finds out which records an interrupted import has written.
func (i *importing) goOn(ctx context.Context) error {
	// Records from the interrupted run can still arrive.
	ends, err := i.ends(ctx)
	for err == nil && client.Sleep(ctx, time.Second) {
		var again map[int32]int64
		if again, err = i.ends(ctx); err == nil && maps.Equal(ends, again) {
			break
		}
		ends = again
	}
	if err != nil {
		return err
	}
	i.skip, i.last = map[int32]int64{}, map[int32]*kgo.Record{}
	i.next = map[int32]int64{}
	var spans []records.Span
	total := int64(0)
	for p, end := range ends {
		begun := i.begun.Ends[p]
		if end < begun {
			return i.cannotContinue("partition %d now ends before the starting point", p)
		}
		if end > begun {
			i.skip[p] = end - begun
			i.next[p] = begun
			total += end - begun
			spans = append(spans, records.Span{Topic: i.topic, Partition: p, Start: end - 1, End: end, Next: end})
		}
	}
	err = records.Read(ctx, i.cl, spans, records.ReadOptions{PartitionBytes: 1}, func(r *kgo.Record) error {
		i.last[r.Partition] = r
		return nil
	})
	if err != nil {
		return failure.Wrap(err, "could not read the last records of topic %s", i.topic)
	}
	i.app.Say("continuing after %s", humanize.Count(total, "record"))
	return nil
}
