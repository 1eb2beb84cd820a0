package bulk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/recordcmd"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
)

// keepOffsetsHelp is the part of the help that import and replay share.
const keepOffsetsHelp = `With --keep-offsets, the records keep their offsets too. That needs a Klamm cluster, a topic that
is new or has never had records, and permission to alter it. Producers are refused meanwhile. After
an interruption, the same command continues, and writes each record exactly once.`

// importKept is the rest of run for --keep-offsets. The input has been previewed.
func (i *importing) importKept(ctx context.Context, r io.Reader, where string, there bool) error {
	s, d := i.summary, i.description
	firsts, ends := s.offsets()
	k := newKeeper(i, s.records, s.checksum, firsts, ends)
	if s.misplaced != "" {
		return k.refuse("an export of one topic, or the command without --keep-offsets", "%s", s.misplaced)
	}
	if _, err := k.check(ctx, there); err != nil {
		return err
	}
	if err := i.prepareTopic(ctx, there); err != nil || *i.dry {
		return err
	}

	// Older exports lack their starts or their ends.
	for p := range i.size {
		start, hasRecords := firsts[p]
		if !hasRecords {
			start = d.Ends[p]
		}
		if exported, known := d.Starts[p]; known {
			start = min(start, exported)
		}
		k.bound(p, max(start, 0), d.Ends[p])
	}

	in, err := newInput(r, i.app.Say)
	if err != nil {
		return failure.Input(err, "%s is not an export", where)
	}
	if err := k.begin(ctx); err != nil {
		return err
	}

	began := time.Now()
	if err := i.writeKept(ctx, k, in, where); err != nil {
		return k.stopped(err)
	}
	i.app.Say("imported into %s: %s", i.topic, app.Summary(k.records, k.bytes, "", time.Since(began)))
	return nil
}

func (i *importing) writeKept(ctx context.Context, k *keeper, in *input, where string) error {
	bar := i.app.Progress("imported", i.summary.records)
	defer bar.Done()
	k.progress = bar.Add

	rec, unreadable := in.next()
	for ; unreadable == nil; rec, unreadable = in.next() {
		if in.misplaced != "" || rec.Partition >= i.size || in.records > i.summary.records {
			return k.refuse("a file that nothing writes to", "%s has changed during the import", where)
		}

		i.offsets.Add(rec.Topic, rec.Partition, rec.Offset, rec.Offset)
		if err := k.write(ctx, records.Clone(&rec.Record), rec.HasTime); err != nil {
			return err
		}
	}
	if err := k.flush(ctx); err != nil {
		return err
	}

	i.saveOffsets(ctx) // the groups of a damaged export can be restored too
	if !errors.Is(unreadable, io.EOF) {
		return failure.Input(unreadable, "imported %s, and could not read the rest of %s",
			humanize.Count(k.records, "record"), where)
	}
	return k.finish(ctx)
}

// replayKept is the rest of run for --keep-offsets.
func (r *replaying) replayKept(ctx context.Context, other *app.App, to *client.Client) error {
	target := &importing{app: other, cl: to, topic: r.to}
	k := newKeeper(target, r.fromCluster, r.from, r.source.ID, r.text, r.Partitions, r.o.Committed, r.grep, r.cel)
	if n := len(r.source.Partitions); r.there && len(r.target.Partitions) < n {
		return k.refuse(fmt.Sprintf("klamm topic add-partitions %s --to %d", r.to, n), "it has fewer partitions than %s", r.from)
	}
	if _, err := k.check(ctx, r.there); err != nil {
		return err
	}

	r.keep = true
	r.plan()
	if *r.dry {
		return nil
	}
	if err := r.create(ctx, other, to); err != nil {
		return err
	}

	target.detail = r.target
	for _, s := range r.spans {
		k.bound(s.Partition, s.Start, s.End)
	}
	if err := k.begin(ctx); err != nil {
		return err
	}

	// The last record that the topic has is read again, and compared.
	for n := range r.spans {
		s := &r.spans[n]
		if k.parts[s.Partition].last != nil {
			r.continues(s, k.parts[s.Partition].end, s.End)
		}
		s.Start = min(max(s.Start, k.parts[s.Partition].end-1), s.End)
	}

	began, n := time.Now(), int64(0)
	err := r.scan.run(ctx, func(rec *kgo.Record) error {
		if !recordcmd.Pace(ctx, began, n, r.perSec) {
			return ctx.Err()
		}
		n++
		return k.write(ctx, new(*rec), true)
	})
	if err == nil {
		err = k.finish(ctx)
	}
	if err != nil {
		return k.stopped(err)
	}
	return r.report(k.records, k.bytes, began)
}
