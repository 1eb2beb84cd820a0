package tier

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

const (
	// firstLookTimeout limits how long a start waits for the store.
	firstLookTimeout = 2 * time.Second
	// differingLooks is how many looks in a row must say that a running broker's store differs. Another broker may have
	// registered while its store was down, and write its first mark a moment later.
	differingLooks = 3
)

// agreement finds out whether this broker's store is the one that the other brokers use. If it is not, the broker
// registers as one without a store, because no other leader would find what it uploads. Only the marker calls judge.
type agreement struct {
	engine  *Engine
	differs atomic.Bool
	// report gets each change of differs.
	report func(differs bool)
	// looks counts the looks in a row at which the store seemed to differ.
	looks int
}

// CompareStores writes this broker's first mark, and looks for those of the others. It comes before the registration,
// and Run keeps comparing. report is called when the store turns out to differ, and when it no longer does.
func (e *Engine) CompareStores(ctx context.Context, report func(differs bool)) {
	a := &e.marker.agreement
	a.report = report
	if e.cfg.Store == nil || e.view.Load() == nil || e.clusterID() == "" {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, firstLookTimeout)
	defer cancel()

	// A node starts without its store, and a directory that hangs ignores ctx. Run reports such a failure.
	looked := make(chan struct{})
	e.marker.firstLook = looked
	e.tasks.start(func(context.Context) {
		defer close(looked)

		a.looks = differingLooks - 1 // the broker serves nothing yet, so one look is enough
		if e.marker.renew(ctx) != nil && !a.differs.Load() {
			a.looks = 0
		}
	})

	select {
	case <-looked:
	case <-ctx.Done():
	}
}

// judge takes the marks in the store. image is from before they were listed, so its brokers have had time to write theirs.
func (a *agreement) judge(ctx context.Context, image *metadata.Image, found []storedMark) error {
	e := a.engine
	v := countVotes(image, e.cfg.NodeID, e.cfg.Incarnation, found)

	var differs bool
	switch {
	case v.unseen > v.seen+1:
		differs = true
	case v.unseen <= v.seen && (v.seen > 0 || !a.differs.Load()):
		differs = false
	case v.manifest == "":
		differs = v.seniorIsUnseen
	default:
		// It is a tie, or all the others have withdrawn too. The cluster's store is the one with its records.
		_, err := e.store.get(ctx, v.manifest)
		differs = errors.Is(err, objectstore.ErrNotFound)
		if err != nil && !differs {
			return err
		}
	}

	if differs {
		a.looks++
	} else {
		a.looks = 0
	}
	a.set(a.looks >= differingLooks)
	return nil
}

func (a *agreement) set(differs bool) {
	if a.differs.Swap(differs) == differs {
		return
	}

	log := a.engine.log.With("store", objectstore.Name(a.engine.cfg.Store))
	if differs {
		log.Error("this broker's store differs from the other brokers', so it gets no tiered partitions; mount its "+
			"directory, or give it their rsm.config keys and restart it", "event", "tier_store_differs")
	} else {
		log.Info("this broker has the same store as the others again", "event", "tier_store_shared")
	}

	if a.report != nil {
		a.report(differs)
	}
}

// isUnsure reports whether the next look should come soon.
func (a *agreement) isUnsure() bool { return a.looks > 0 }

// votes is what the marks in one broker's store say about the other brokers.
type votes struct {
	// seen counts the brokers whose marks the store has, and unseen the others.
	seen, unseen int
	// seniorIsUnseen says that the store lacks the mark of the broker that has been registered with a store for longest.
	seniorIsUnseen bool
	// manifest is the key of a manifest that the cluster has committed, or "".
	manifest string
}

// countVotes includes fenced brokers, so that a broker with the wrong store does not prevail while the others restart.
// Once records are uploaded, it leaves out the brokers whose store differs, so that any number of new ones cannot
// outvote those that have the records.
func countVotes(image *metadata.Image, self int32, incarnation wire.UUID, found []storedMark) (v votes) {
	for tier := range image.Tiers() {
		if tier.Manifest != "" && !image.Abandoned(tier) && (v.manifest == "" || tier.Manifest < v.manifest) {
			v.manifest = tier.Manifest
		}
	}

	var senior *metadata.Broker
	for _, b := range image.Brokers() {
		agrees := writesMarks(b)
		isSeen := slices.ContainsFunc(found, func(s storedMark) bool { return s.Broker == b.ID })

		isCurrent := b.ID != self || b.Incarnation == incarnation
		if agrees && isCurrent && (senior == nil || b.Epoch < senior.Epoch) {
			senior = b
			v.seniorIsUnseen = !isSeen
		}

		switch votes := agrees || b.StoreDiffers() && v.manifest == ""; {
		case b.ID == self || !votes:
		case isSeen:
			v.seen++
		default:
			v.unseen++
		}
	}
	return v
}
