package reconciler

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/service/mirror/layout"
)

// progress tells how old a copy is.
type progress struct {
	round int
	// complete is the latest time from before which everything is copied. That will be at once the copy reaches end.
	complete, at time.Time
	end          int64
}

// loadStatus takes over what the previous reconciler has reported.
func (r *Reconciler) loadStatus() {
	r.reported = &mirrors.Status{}
	r.Handle.View(func(m *mirrors.Stored) {
		if status := m.Status(); status != nil {
			r.reported = status
		}
	})

	r.listed = r.reported.Listed
	r.erasures[0].progress.Store(new(r.reported.SourceErasures))
	r.erasures[1].progress.Store(new(r.reported.HomeErasures))
	r.groupsReadAt = r.reported.At
	r.missing = missing{
		ofSource:      uncopied{r.reported.MissingTopics, r.reported.ExcludedTopics},
		ofHome:        uncopied{r.reported.SourceLacks, r.reported.HomeExcluded},
		users:         r.reported.MissingUsers,
		usersCompared: r.reported.UsersCompared,
	}
	for name, t := range r.reported.Topics {
		for i, seconds := range t.Complete {
			p := &progress{round: t.Round, complete: r.reported.At}
			if seconds > 0 {
				p.complete = time.Unix(seconds, 0)
			}
			r.marks[mirrors.PartitionID{Topic: name, Index: int32(i)}] = p
		}
	}
}

// report stores the status if it has changed, or is about to look old.
func (r *Reconciler) report(ctx context.Context) {
	status := r.status()
	status.At = r.reported.At
	if reflect.DeepEqual(status, r.reported) && time.Since(status.At) < mirrors.ReportInterval {
		return
	}

	// A partition without a lag was complete when its end was read, not now.
	status.At = time.Now().UTC()
	if r.latest != nil {
		status.At = r.latest.at.UTC()
	}

	ctx, cancel := context.WithTimeout(ctx, layout.Timeout)
	defer cancel()

	err := r.Handle.Update(ctx, func(m *mirrors.Stored) []statelog.Record {
		records := []statelog.Record{m.PutStatus(status)}
		for instance := range m.Waits {
			if index, err := strconv.Atoi(instance); err != nil || index >= r.Instances {
				records = append(records, m.PutWaits(instance, nil))
			}
		}
		return records
	})
	if err == nil { // otherwise readers see that the status is old
		r.reported = status
	}
}

func (r *Reconciler) status() *mirrors.Status {
	topics, _ := r.topics()
	if r.latest != nil {
		topics = r.latest.topics
	}

	status := &mirrors.Status{Listed: r.listed, Problem: r.problem(topics), Topics: map[string]mirrors.TopicStatus{}}
	marks := map[mirrors.PartitionID]*progress{}
	for _, name := range where(topics, func(t *mirrors.Topic) bool { return t.Phase != mirrors.Promoted }) {
		status.Topics[name] = r.topicStatus(name, topics[name], marks)
	}
	r.marks = marks

	status.Groups, status.Notes = r.describeGroups()
	status.Notes = slices.Concat(r.lateWrites(topics), r.stalledSteps(status), r.startNotes, r.refusedNotes(), status.Notes)
	status.Notes = append(status.Notes, r.counterpartNotes()...)
	status.Notes = append(status.Notes, r.cutNotes(status, topics)...)
	status.Notes = append(status.Notes, r.missing.notes(r.Definition.Standby)...)
	status.Notes = append(status.Notes, r.erasureNotes(topics)...)
	status.Notes = append(status.Notes, client.Deref(r.wayBackNotes.Load())...)
	status.Notes = append(status.Notes, client.Deref(r.settingsNotes.Load())...)

	status.MissingTopics = r.missing.ofSource.included
	status.ExcludedTopics = r.missing.ofSource.excluded
	status.SourceLacks = r.missing.ofHome.included
	status.HomeExcluded = r.missing.ofHome.excluded
	status.MissingUsers = r.missing.users
	status.UsersCompared = r.missing.usersCompared
	status.Deliveries = r.deliveries(topics)
	status.SourceErasures = client.Deref(r.erasures[0].progress.Load())
	status.HomeErasures = client.Deref(r.erasures[1].progress.Load())

	r.scrub(status)
	return status
}

// problem returns why the poll fails. That is no reason to act for a moment, or once every topic has moved.
func (r *Reconciler) problem(topics map[string]*mirrors.Topic) *mirrors.Note {
	lasts := r.failing.persists("poll", r.failure != nil)
	if r.failure == nil {
		return nil
	}

	note := &mirrors.Note{Kind: "mirror", Name: r.Handle.Name, What: failure.Text(r.failure), Try: failure.From(r.failure).Try}
	if !errors.Is(r.failure, errHome) {
		note.Try = mirrors.SourceRemedy(r.failure)
	}
	note.Problem = lasts && (len(topics) == 0 || len(where(topics, in(mirrors.Promoted))) < len(topics))
	return note
}

// topicStatus also puts the progress of the topic's partitions into marks.
func (r *Reconciler) topicStatus(name string, t *mirrors.Topic, marks map[mirrors.PartitionID]*progress) mirrors.TopicStatus {
	status := mirrors.TopicStatus{Phase: t.Phase, Round: t.Round, Waiting: r.waiting[name]}
	if waiting := r.failoverWaiting.Load(); waiting != nil && t.Phase == mirrors.FailingOver {
		status.Waiting = (*waiting)[name]
	} else if r.failure != nil && isInStep(t) {
		status.Waiting = failure.Text(r.failure)
	}
	if !t.Flows() {
		return status
	}

	v := r.latest
	if v == nil {
		v = &clusterView{}
	}

	ids := r.partitionsOf(name, t)
	status.Ends, status.Copied = values(v.ends, ids), values(v.copied, ids)
	for i, id := range ids {
		p := r.marks[id]
		if p == nil || p.round != t.Round {
			p = &progress{round: t.Round, complete: t.Since}
		}

		marks[id] = p
		status.Complete = append(status.Complete, p.advance(v.at, status.Ends[i], status.Copied[i]))
	}
	return status
}

// partitionsOf returns the partitions of a topic, also while its original cannot be described.
func (r *Reconciler) partitionsOf(name string, t *mirrors.Topic) (ids []mirrors.PartitionID) {
	if r.latest != nil {
		ids = r.latest.partitions(name)
	}

	if old := r.reported.Topics[name]; len(ids) == 0 && old.Round == t.Round {
		for i := range old.Ends {
			ids = append(ids, mirrors.PartitionID{Topic: name, Index: int32(i)})
		}
	}
	return ids
}

// advance takes where the original ended at a time, and how far it was copied after that. Each may be -1. It returns the value
// for TopicStatus.Complete.
func (p *progress) advance(at time.Time, end, copied int64) int64 {
	if p.complete.IsZero() {
		p.complete = time.Now()
	}
	if !p.at.IsZero() && copied >= p.end {
		p.complete, p.at = p.at, time.Time{}
	}

	switch {
	case end < 0:
	case copied >= end:
		p.complete, p.at = at, time.Time{}
		return 0
	case p.at.IsZero():
		p.at, p.end = at, end
	}
	return p.complete.Unix()
}

// stalledSteps returns a note for each step that has failed for a while. A promotion is left out: it waits for the operator.
func (r *Reconciler) stalledSteps(status *mirrors.Status) (notes []mirrors.Note) {
	for _, name := range slices.Sorted(maps.Keys(status.Topics)) {
		t := status.Topics[name]
		if r.failing.persists("step "+name, t.Waiting != "" && t.Phase != mirrors.Promoting) {
			what := fmt.Sprintf("it is still %s: %s", t.Phase, t.Waiting)
			try := "remove the cause; the step continues by itself"
			notes = append(notes, mirrors.Note{Kind: "topic", Name: name, What: what, Try: try, Problem: true})
		}
	}
	return notes
}

// lateWrites returns a note for each promoted topic whose original has more than was copied.
func (r *Reconciler) lateWrites(topics map[string]*mirrors.Topic) (notes []mirrors.Note) {
	for _, name := range where(topics, in(mirrors.Promoted)) {
		cut := topics[name].Cut
		if more, known := r.beyond(name, cut); known {
			r.late[name] = more
		}
		if r.late[name] == 0 {
			continue
		}

		count := humanize.Count(r.late[name], "offset")
		note := mirrors.Note{Kind: "topic", Name: name, Problem: true}
		note.What = fmt.Sprintf("the old topic has %s from after the promotion, which the mirror does not copy", count)
		note.Try = "move its producers, and copy those records with klamm topic replay; " +
			"klamm mirror describe shows where it was promoted"
		if cut.Failover {
			note.What = fmt.Sprintf("the old topic has %s beyond what was copied before the failover", count)
		}
		if cut.Failover && r.Definition.Standby {
			note.Try = "klamm mirror reverse " + r.Handle.Name + " moves them to a side topic"
		}
		notes = append(notes, note)
	}
	return notes
}

// beyond returns how many offsets an original has after a cut, if the poll tells.
func (r *Reconciler) beyond(name string, cut *mirrors.Cut) (more int64, known bool) {
	v := r.latest
	if v == nil {
		return 0, false
	}

	for _, id := range v.partitions(name) {
		var promoted int64
		if int(id.Index) < len(cut.Original) {
			promoted = cut.Original[id.Index]
		}

		if v.ends[id].Err != nil {
			return 0, false
		}
		if promoted >= 0 {
			more += max(v.ends[id].Value-promoted, 0)
		}
	}
	return more, true
}

// scrub removes secrets, which the errors of a login may repeat.
func (r *Reconciler) scrub(status *mirrors.Status) {
	if status.Problem != nil {
		status.Problem.What = r.Scrub(status.Problem.What)
	}
	for i := range status.Notes {
		status.Notes[i].What = r.Scrub(status.Notes[i].What)
	}
	for i := range status.Groups {
		status.Groups[i].Reason = r.Scrub(status.Groups[i].Reason)
	}
	for name, t := range status.Topics {
		t.Waiting = r.Scrub(t.Waiting)
		status.Topics[name] = t
	}
}
