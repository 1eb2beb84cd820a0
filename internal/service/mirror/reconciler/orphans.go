package reconciler

import (
	"context"
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/kafka/mirrored"
	"github.com/klamm/klamm/internal/service/mirror/layout"
)

// recordOrphans stores the records of a standby's copies that have none, so that a failover includes them.
//
// A copy is created before its record is stored. After a crash in between, the next poll stores it, but no poll succeeds once the
// source is lost. The copy would then stay read-only, and the way back would find its name taken. It is empty, because only
// topics with a record are copied. One that is not belongs to an earlier mirror with the same name.
//
// A failover must not wait for this, so it ignores failures. Health names a read-only topic that no mirror has.
func (r *Reconciler) recordOrphans(ctx context.Context) {
	if r.Definition == nil || !r.Definition.Standby {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, layout.Timeout)
	defer cancel()

	home, err := layout.All(ctx, r.Home)
	if err != nil {
		return
	}

	topics, _ := r.topics()
	unrecorded := slices.DeleteFunc(slices.Collect(maps.Keys(home.Topics)), func(name string) bool {
		return topics[name] != nil || !r.Definition.CopiesTopic(name)
	})
	described, _ := mirrored.Describe(ctx, r.Home, unrecorded...)

	records := map[string]*mirrors.Topic{}
	for _, t := range described {
		if t.Mirror == r.Handle.Name && len(t.SourceIDs) > 0 && isEmpty(ctx, home, t.Name) {
			original := t.SourceIDs[len(t.SourceIDs)-1]
			records[t.Name] = &mirrors.Topic{Phase: mirrors.Copying, SourceID: original, HomeID: home.Topics[t.Name].ID}
		}
	}
	r.replace(ctx, topics, records)
}

// isEmpty reports whether it is certain that a topic has never had a record.
func isEmpty(ctx context.Context, l *layout.Layout, name string) bool {
	ids := l.Partitions(name)
	ends := values(l.Offsets(ctx, ids, layout.End), ids)
	return !slices.ContainsFunc(ends, func(end int64) bool { return end != 0 })
}

// releaseOrphans makes new copies writable if they can never get their records, because a standby has changed its
// direction since they were found. They are then new topics of the cluster that has the clients.
func (r *Reconciler) releaseOrphans(ctx context.Context, cl *client.Client, records map[string]*mirrors.Topic) {
	var orphans []string
	err := r.Handle.Read(ctx, func(m *mirrors.Stored) {
		for name, t := range records {
			if m.Topics[name] == nil && !r.mayJoin(m, t) {
				orphans = append(orphans, name)
			}
		}
	})

	if err == nil {
		_ = r.unlock(ctx, cl, orphans) // otherwise health names them
	}
}
