package reconciler

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/protocol/mirroring"
)

// counterpart is the reconciler's access to the records that let the source fail over by itself; see mirrors.Counterpart.
type counterpart struct {
	// store is the source's. It is open while the source has copies of reversed topics, and until their records are deleted.
	store *mirrors.Store
	// home is the id of this cluster.
	home string
	// isClean says that the source is known to have no counterpart.
	isClean bool
	// refusal says why the source cannot have one, and refusedAt when that was found. failure is any other error.
	refusal   *mirrors.Note
	refusedAt time.Time
	failure   error
}

func (c *counterpart) close() {
	if c.store != nil {
		c.store.Close()
		c.store = nil
	}
}

// hasTakeovers reports whether the source has begun a failover that this reconciler has not adopted.
func (r *Reconciler) hasTakeovers() bool {
	return r.counterpart.store != nil && r.counterpart.store.HasTakeovers(r.Handle)
}

func (r *Reconciler) wantedCounterpart() (c mirrors.Counterpart) {
	r.Handle.View(func(m *mirrors.Stored) { c = mirrors.CounterpartOf(m, r.counterpart.home) })
	return c
}

// openCounterpart reads the source's feature level, and opens its store, if the mirror has a use for them.
func (r *Reconciler) openCounterpart(ctx context.Context, v *clusterView) error {
	c := &r.counterpart
	c.home = v.home.Cluster
	if time.Since(c.refusedAt) < refusedInterval {
		return nil
	}

	// An earlier reconciler may have ended before it could delete the counterpart.
	wanted := r.wantedCounterpart()
	mayBeLeft := !c.isClean && len(where(v.topics, func(t *mirrors.Topic) bool { return t.Round > 0 })) > 0
	c.refusal = nil
	if wanted.IsEmpty() && !mayBeLeft {
		return nil
	}

	if c.store != nil {
		return nil
	}

	level, err := mirrors.FeatureLevel(ctx, v.source.Client)
	if err != nil {
		return err
	}

	switch {
	case level >= mirroring.StandbyLevel:
		c.store = mirrors.Open(v.source.Client)
	case !wanted.IsEmpty():
		c.refusal = r.cannotTakeOver("its feature levels are too low", "upgrade it, and run klamm cluster upgrade there")
	default:
		c.isClean = true
	}
	return nil
}

// adoptTakeovers stores the failovers that the source has carried out by itself. It reports false if there may be others. The
// source's topics may then have records of their own producers, so their ends say nothing about what is copied.
func (r *Reconciler) adoptTakeovers(ctx context.Context, v *clusterView) (complete bool) {
	var taken map[string]*mirrors.Topic
	err := r.openCounterpart(ctx, v)
	if err == nil {
		taken, err = r.takeovers(ctx)
	}

	r.counterpart.failure = err
	if err != nil {
		return false
	}

	complete = true
	adopted := map[string]*mirrors.Topic{}
	for name, t := range taken {
		switch old := v.topics[name]; {
		case old == nil:
		case t.Cut == nil || t.Cut.Rewind != nil && !t.Cut.Rewind.Done:
			complete = false
		case old.Adopting(t) != old:
			adopted[name] = old.Adopting(t)
		}
	}

	if !r.replace(ctx, v.topics, adopted) {
		return false
	}
	for _, name := range slices.Sorted(maps.Keys(adopted)) {
		r.Logger.Info("a mirror has promoted a topic", "event", "mirror_promoted", "topic", name, "failover", true)
	}
	return complete
}

// takeovers returns the topics that the source has begun to fail over. A source that cannot have a counterpart has none.
func (r *Reconciler) takeovers(ctx context.Context) (map[string]*mirrors.Topic, error) {
	if r.counterpart.store == nil {
		return nil, nil
	}

	taken, err := r.counterpart.store.Takeovers(ctx, r.Handle)
	return taken, r.unlessRefused(err)
}

// confirmNoTakeover fails if the source may have made a topic writable on purpose. A failover stores its record before it
// removes the key. So if this follows the reading in which the key was missing, it finds that record.
func (r *Reconciler) confirmNoTakeover(ctx context.Context, name string) error {
	if r.counterpart.failure != nil {
		return r.counterpart.failure
	}

	taken, err := r.takeovers(ctx)
	if taken[name] != nil {
		return fmt.Errorf("the source has failed topic %s over", name)
	}
	return err
}

// updateCounterpart brings the source's records up to date. No step waits for it, because the source may refuse it for good.
func (r *Reconciler) updateCounterpart(ctx context.Context) {
	c := &r.counterpart
	if c.store == nil {
		return
	}

	wanted, err := c.store.PutCounterpart(ctx, r.Handle, func(m *mirrors.Stored) mirrors.Counterpart {
		return mirrors.CounterpartOf(m, c.home)
	})
	if errors.Is(err, mirrors.ErrGone) {
		return
	}

	c.isClean = err == nil && wanted.IsEmpty()
	if c.isClean {
		c.close()
	}

	if err := r.unlessRefused(err); err != nil {
		c.failure = err
	}
}

// unlessRefused returns an error unless trying again soon cannot help. It then notes the reason, and closes the store.
func (r *Reconciler) unlessRefused(err error) error {
	var try string
	switch {
	case err == nil:
		return nil
	case errors.Is(err, mirrors.ErrNameTaken):
		try = "delete that mirror there, if nobody needs it"
	case failure.From(err).Code == failure.CodeAuth:
		try = "grant the mirror's user the rights to change mirrors there"
	default:
		return err
	}

	c := &r.counterpart
	c.close()
	if r.wantedCounterpart().IsEmpty() {
		c.isClean = true // or else nobody can clean it
		return nil
	}

	c.refusal = r.cannotTakeOver(failure.Text(err), try)
	c.refusedAt = time.Now()
	return nil
}

func (r *Reconciler) cannotTakeOver(why, try string) *mirrors.Note {
	what := "if this cluster is lost, the source cannot fail over: " + why
	return &mirrors.Note{Kind: "mirror", Name: r.Handle.Name, What: what, Try: try}
}

// counterpartNotes says why the source could not fail over now.
func (r *Reconciler) counterpartNotes() (notes []mirrors.Note) {
	c := &r.counterpart
	if c.refusal != nil {
		notes = append(notes, *c.refusal)
	}

	if r.failing.persists("counterpart", c.failure != nil && r.failure == nil) {
		note := r.cannotTakeOver(failure.Text(c.failure), "remove the cause; the mirror tries again by itself")
		note.Problem = true
		notes = append(notes, *note)
	}
	return notes
}
