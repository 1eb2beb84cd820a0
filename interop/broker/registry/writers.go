//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// progress is how many more schemas an instance has to accept to count as working.
const progress = 3

// registration is a schema that an instance has acknowledged.
type registration struct{ subject, text string }

// writers register schemas until they are stopped: two at each instance. Neighbours race with the same schemas.
type writers struct {
	cancel   context.CancelFunc
	running  sync.WaitGroup
	accepted []atomic.Int64 // by instance
	failures atomic.Int64

	mu   sync.Mutex // guards what follows
	byID map[int]registration
	ids  map[string]int // by text
	err  error
}

func startWriters(ctx context.Context, urls []string) *writers {
	ctx, cancel := context.WithCancel(ctx)
	w := &writers{cancel: cancel, accepted: make([]atomic.Int64, len(urls)), byID: map[int]registration{}, ids: map[string]int{}}
	for writer := range 2 * len(urls) {
		w.running.Go(func() {
			instance := writer % len(urls)
			cl := newClient(urls[instance])
			for n := 0; ctx.Err() == nil; n++ {
				r := registration{
					subject: fmt.Sprintf("writer-%d-%d", writer, n),
					text:    fmt.Sprintf(`{"name":"F%d_%d","type":"fixed","size":1}`, writer/2, n),
				}
				_ = launcher.Retry(ctx, func() error { // await reports a stall
					id, err := cl.RegisterSchema(ctx, r.subject, sr.Schema{Schema: r.text}, -1, -1)
					if err != nil {
						w.failures.Add(1)
						return err
					}
					w.acknowledge(id, r)
					w.accepted[instance].Add(1)
					return nil
				})
			}
		})
	}
	return w
}

func (w *writers) acknowledge(id int, r registration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if other, ok := w.byID[id]; ok && other.text != r.text {
		w.err = errors.Join(w.err, fmt.Errorf("id %d was given to %s and to %s", id, other.text, r.text))
	}
	if other, ok := w.ids[r.text]; ok && other != id {
		w.err = errors.Join(w.err, fmt.Errorf("%s got the ids %d and %d", r.text, other, id))
	}
	w.byID[id], w.ids[r.text] = r, id
}

// await waits until this many instances have made progress.
func (w *writers) await(ctx context.Context, instances int) error {
	before := make([]int64, len(w.accepted))
	for i := range before {
		before[i] = w.accepted[i].Load()
	}
	return launcher.Retry(ctx, func() error {
		working := 0
		for i := range before {
			if w.accepted[i].Load() >= before[i]+progress {
				working++
			}
		}
		if working < instances {
			return fmt.Errorf("only %d of %d instances accept schemas", working, instances)
		}
		return nil
	})
}

// stop ends the writers, and returns what was acknowledged.
func (w *writers) stop() (map[int]registration, error) {
	w.cancel()
	w.running.Wait()
	return w.byID, w.err
}

// verify checks that an instance has every registration.
func verify(ctx context.Context, url string, acknowledged map[int]registration) error {
	var all []sr.SubjectSchema
	if err := launcher.Retry(ctx, func() (err error) {
		all, err = newClient(url).AllSchemas(ctx)
		return err
	}); err != nil {
		return err
	}
	ids, texts := map[string]int{}, map[int]string{}
	for _, s := range all {
		if text, ok := texts[s.ID]; ok && text != s.Schema.Schema {
			return fmt.Errorf("id %d stands for two schemas", s.ID)
		}
		ids[s.Subject], texts[s.ID] = s.ID, s.Schema.Schema
	}
	for id, r := range acknowledged {
		found, err := newClient(url).LookupSchema(ctx, r.subject, sr.Schema{Schema: r.text})
		if err != nil || found.ID != id || ids[r.subject] != id {
			return fmt.Errorf("subject %s had id %d, and has %d: %v", r.subject, id, found.ID, err)
		}
	}
	return nil
}

func newClient(url string) *sr.Client {
	cl, err := sr.NewClient(sr.URLs(url), sr.HTTPClient(&http.Client{Timeout: 40 * time.Second}))
	if err != nil {
		panic(err) // it only refuses options that are missing
	}
	return cl
}
