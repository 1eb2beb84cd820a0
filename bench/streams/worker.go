package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/bench/internal/contest"
)

// run runs a query as a new application until it has processed its input, and then stops it.
func (b *bench) run(ctx context.Context, w *contest.Worker, query, id string, input ...string) (contest.Cost, error) {
	c, err := w.Run(ctx, query, id, input, func() (err error) {
		for done := false; !done && err == nil; time.Sleep(50 * time.Millisecond) {
			done, err = b.isDone(ctx, id, input)
		}
		return err
	})
	if err != nil {
		return c, err
	}
	fmt.Fprintln(w.In)
	_, err = fmt.Fscanln(w.Out, &c.Restoring)
	return c, err
}

// isDone reports whether an application has committed its input and its repartition topics.
func (b *bench) isDone(ctx context.Context, id string, input []string) (bool, error) {
	committed, err := b.Admin.FetchOffsets(ctx, id)
	if err != nil {
		return false, ctx.Err()
	}
	all, err := b.Admin.ListTopics(ctx)
	if err != nil {
		return false, err
	}
	for name := range all {
		if strings.HasPrefix(name, id+"-") && strings.HasSuffix(name, "-repartition") {
			input = append(input, name)
		}
	}
	ends, err := b.Admin.ListEndOffsets(ctx, input...)
	done := err == nil
	ends.Each(func(end kadm.ListedOffset) {
		at, _ := committed.Lookup(end.Topic, end.Partition)
		if strings.HasSuffix(end.Topic, "-repartition") {
			end.Offset-- // the last transaction marker
		}
		done = done && end.Err == nil && max(at.At, 0) >= end.Offset
	})
	return done, err
}
