package reconciler

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/service/mirror/layout"
)

// topicsPerPoll limits the new topics of one poll, so that a large source shows progress.
const topicsPerPoll = 500

// refusal says why a topic of the source is not mirrored.
type refusal struct {
	err error
	at  time.Time
}

// discover creates the copies of new topics, and adds partitions to the others.
func (r *Reconciler) discover(ctx context.Context, v *clusterView) {
	// A plain mirror finds new topics only in its source. A standby finds them where its clients are.
	switch reversed, flows := direction(v.topics); {
	case !r.Definition.Standby || flows && !reversed:
		r.adoptNew(ctx, v, false)
	case reversed:
		r.adoptNew(ctx, v, true)
	}

	grown := slices.DeleteFunc(where(v.topics, (*mirrors.Topic).Flows), func(name string) bool {
		original, copied := v.sides(name)
		return len(original.Topics[name].Leaders) <= len(copied.Topics[name].Leaders)
	})
	v.syncTopics(ctx, grown) // the next copy of all settings reports what fails
}

// adoptNew adopts the included topics that the source has, or else the home, and that have no record.
func (r *Reconciler) adoptNew(ctx context.Context, v *clusterView, reversed bool) {
	originals, _ := v.clusters(reversed)
	maps.DeleteFunc(r.refused, func(name string, _ refusal) bool { _, ok := originals.Topics[name]; return !ok })

	var fresh []string
	for _, name := range slices.Sorted(maps.Keys(originals.Topics)) {
		t := originals.Topics[name]
		wanted := v.topics[name] == nil && !t.Internal && t.Err == nil && r.Definition.CopiesTopic(name)
		if wanted && time.Since(r.refused[name].at) >= gracePeriod {
			fresh = append(fresh, name)
		}
	}

	complete := len(fresh) <= topicsPerPoll
	if r.adopt(ctx, v, fresh[:min(len(fresh), topicsPerPoll)], reversed) && complete {
		r.listed = true
	}
}

// adopt creates the copies of some topics, and stores their records. It reports false if it has to try again.
func (r *Reconciler) adopt(ctx context.Context, v *clusterView, names []string, reversed bool) bool {
	if len(names) == 0 {
		return true
	}

	if r.confirm(ctx, v.topics, names...) != nil {
		return false
	}

	// A standby's copies have its keys from the start, and the note comes before those.
	if r.Definition.Standby && r.noteStandby(ctx) != nil {
		return false
	}

	var created []string
	for name, err := range v.link(reversed, true).CreateTopics(ctx, names) {
		delete(r.refused, name)
		if err != nil {
			r.refused[name] = refusal{err, time.Now()}
		} else {
			created = append(created, name)
		}
	}

	originals, destination := v.clusters(reversed)
	copies, err := layout.Of(ctx, destination.Client, created)
	if err != nil {
		return false
	}

	records := map[string]*mirrors.Topic{}
	for name, t := range copies.Topics {
		if t.Err != nil {
			continue
		}

		record := &mirrors.Topic{Phase: mirrors.Copying, Reversed: reversed, SourceID: originals.Topics[name].ID, HomeID: t.ID}
		if reversed {
			record.SourceID, record.HomeID = record.HomeID, record.SourceID
		}
		records[name] = record
	}
	if !r.replace(ctx, v.topics, records) {
		r.releaseOrphans(ctx, destination.Client, records)
		return false
	}

	maps.Copy(destination.Topics, copies.Topics)
	return len(records) == len(created)
}

// watchTopics stops the topics whose original or copy is gone, and forgets those that have neither.
func (r *Reconciler) watchTopics(ctx context.Context, v *clusterView) {
	for name, t := range maps.Clone(v.topics) {
		original, copied := v.sides(name)

		// A broker's metadata may be old, so a topic must be missing for a while.
		noOriginal := r.failing.persists("original "+name, original.lost(name))
		noCopy := r.failing.persists("copy "+name, copied.lost(name))

		next := *t
		switch {
		case isInStep(t) && !t.Flows():
		case noCopy && (noOriginal || !r.Definition.CopiesTopic(name)):
			r.replace(ctx, v.topics, map[string]*mirrors.Topic{name: nil})
		case !t.Flows():
		case noOriginal:
			next.Stop = "the original " + lossOf(original, name)
		case noCopy:
			next.Stop = "the copy " + lossOf(copied, name)
		case original.has(name) && copied.has(name) && t.SourceID != mirrors.TopicID{}:
			next.Stop = "" // it was restored
		}

		if next.Stop != t.Stop && r.replace(ctx, v.topics, map[string]*mirrors.Topic{name: &next}) && next.Stop != "" {
			r.Logger.Error("a topic of a mirror has stopped", "event", "mirror_stopped", "topic", name, "error", next.Stop)
		}
	}
}

func lossOf(s side, name string) string {
	if s.Topics[name].Missing() {
		return "was deleted"
	}
	return "was deleted and created again: it has the id " + s.Topics[name].ID.String() + " instead of " + s.id.String()
}

// refusedNotes returns a note for each topic that cannot be mirrored.
func (r *Reconciler) refusedNotes() (notes []mirrors.Note) {
	for _, name := range slices.Sorted(maps.Keys(r.refused)) {
		f := failure.From(r.refused[name].err)
		notes = append(notes, mirrors.Note{Kind: "topic", Name: name, What: f.Error(), Try: f.Try, Problem: true})
	}
	return notes
}
