package erasures

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/protocol/erasing"
)

// Erasure is what one request has erased in one topic.
type Erasure struct {
	Request string    `json:"request"`
	Topic   string    `json:"topic"`
	Records int       `json:"records"`
	By      string    `json:"requested_by"`
	At      time.Time `json:"requested_at"`
	// Done says that no disk of the cluster and no tiered partition has the records. DoneAt is nil until then.
	Done   bool       `json:"done"`
	DoneAt *time.Time `json:"done_at"`
	// Copies are never nil. Those that keep it from being done come first.
	Copies []Copy `json:"copies"`

	// Last is the id of its last part.
	Last erasing.ID `json:"-"`
}

// Copy is something that has erased records, or may have them.
type Copy struct {
	Kind CopyKind `json:"kind"`
	Name string   `json:"name"`
	// Detail says why, or what to do.
	Detail string `json:"detail"`
	// Until is when the copy goes by itself, or nil.
	Until *time.Time `json:"until"`
}

// String returns one line for people.
func (c Copy) String() string {
	name := c.Name
	switch c.Kind {
	case OnNode, InDeletedTopic, InMirror, InTable:
		name = strings.ReplaceAll(string(c.Kind), "_", " ") + " " + name
	case InTier:
		name = "the tier of " + name
	}

	if c.Until != nil {
		name += ", until " + c.Until.Local().Format(time.DateOnly)
	}
	return name + ": " + c.Detail
}

// CopyKind is the kind of a Copy.
type CopyKind string

// The kinds of copies. An erasure waits for the first three.
const (
	OnNode  CopyKind = "node"
	InTier  CopyKind = "tier"
	InStore CopyKind = "store" // which lacks the list, so that a restore would bring the records back

	InDeletedTopic CopyKind = "deleted_topic"
	InMirror       CopyKind = "mirror" // in another cluster
	InPoints       CopyKind = "points"
	InJob          CopyKind = "job"
	InTable        CopyKind = "table" // of Iceberg
)

// Progress returns the erasures that a filter selects, oldest first, with only the copies that the brokers know of.
func Progress(ctx context.Context, cl *client.Client, f erasing.Filter) ([]Erasure, error) {
	answer, err := List(ctx, cl, f)
	if err != nil {
		return nil, err
	}

	var brokers map[int32]*erasing.Answer
	if len(answer.Erasures) > 0 {
		ids, err := brokersOf(ctx, cl)
		if err != nil {
			return nil, failure.Wrap(err, "could not list the erasures")
		}
		brokers = askAll(ctx, cl, ids, f)
	}

	type key struct{ request, topic string }
	groups := map[key][]erasing.Status{}
	for _, s := range answer.Erasures {
		k := key{s.Request, s.TopicIDs[0].String()}
		groups[k] = append(groups[k], s)
	}

	all := make([]Erasure, 0, len(groups))
	byID := func(a, b []erasing.Status) int { return cmp.Compare(a[0].ID, b[0].ID) }
	for _, group := range slices.SortedFunc(maps.Values(groups), byID) {
		all = append(all, summarize(group, brokers))
	}
	return all, nil
}

// summarize joins the parts of a request in one topic. brokers has the answers of those that serve clients.
func summarize(group []erasing.Status, brokers map[int32]*erasing.Answer) Erasure {
	first, last := &group[0], &group[len(group)-1]
	e := Erasure{Request: first.Request, Topic: first.CurrentName(), By: first.By, At: first.ID.Time(), Done: true, Last: last.ID}

	var doneAt int64
	var waits erasing.Waits
	ids := map[erasing.ID]bool{}
	for _, s := range group {
		e.Records += s.Count
		e.Done = e.Done && s.Done()
		doneAt = max(doneAt, s.DoneAt)
		waits = waits.With(s.Waits)
		ids[s.ID] = true
	}
	if e.Done {
		e.DoneAt = new(time.UnixMilli(doneAt).UTC())
	}

	e.Copies = awaitedCopies(waits, func(broker int32) string { return stateOf(brokers[broker], ids) })
	if until := first.RestorableUntil; until != 0 && !e.Done {
		e.Copies = append(e.Copies, Copy{
			Kind: InDeletedTopic, Name: first.Name + "/" + first.TopicID.String(), Until: new(time.UnixMilli(until).UTC()),
			Detail: "the topic was deleted during the erasure; restore it, or run klamm topic purge",
		})
	}
	e.Copies = append(e.Copies, client.Map(mirrorsBehind(brokers, last.ID), copyIn)...)
	return e
}

func awaitedCopies(waits erasing.Waits, stateOf func(broker int32) string) []Copy {
	copies := []Copy{}
	for _, broker := range waits.Brokers {
		copies = append(copies, Copy{Kind: OnNode, Name: fmt.Sprint(broker), Detail: stateOf(broker)})
	}
	if n := len(waits.Tiers); n > 0 {
		copies = append(copies, Copy{
			Kind: InTier, Name: humanize.Count(n, "partition"),
			Detail: "the leaders are replacing the objects; klamm topic describe shows if the store fails",
		})
	}
	if waits.Store {
		copies = append(copies, Copy{
			Kind: InStore, Name: "backups",
			Detail: "the store lacks the list, so a restore into another cluster would bring the records back",
		})
	}
	return copies
}

// stateOf says what a broker does about some erasures. answer is nil if it has not answered.
func stateOf(answer *erasing.Answer, ids map[erasing.ID]bool) string {
	if answer == nil {
		return "it is down, and erases them when it returns; if it is gone for good, remove it and wipe its disks"
	}

	for _, s := range answer.Erasures {
		if ids[s.ID] && s.Problem != "" {
			return s.Problem
		}
	}
	return "it is rewriting its files"
}

// Await returns once the erasures that a filter selects now are done. Until then it passes those that are not to report.
func Await(ctx context.Context, cl *client.Client, f erasing.Filter, report func([]Erasure)) error {
	f.Pending = true
	last := erasing.ID(0)

	for pause := backoff.New(20*time.Millisecond, time.Second); ; {
		pending, err := Progress(ctx, cl, f)
		if err != nil && (!isTransient(err) || ctx.Err() != nil) {
			return err
		}

		if err == nil {
			if last == 0 && len(pending) > 0 {
				last = slices.MaxFunc(pending, func(a, b Erasure) int { return cmp.Compare(a.Last, b.Last) }).Last
			}
			if pending = slices.DeleteFunc(pending, func(e Erasure) bool { return e.At.After(last.Time()) }); len(pending) == 0 {
				return nil
			}
			report(pending)
		}

		if !pause.Wait(ctx) {
			return ctx.Err()
		}
	}
}
