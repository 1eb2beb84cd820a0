package reconciler

import (
	"context"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/release"
	"github.com/klamm/klamm/internal/service/mirror/setup"
)

// becomeStandby turns a mirror whose kind nobody has chosen into a standby, once both clusters allow that. The service then
// replaces this reconciler, because the definition has changed.
func (r *Reconciler) becomeStandby(ctx context.Context) {
	for {
		round, cancel := context.WithTimeout(ctx, pollTimeout)
		if r.mayBecomeStandby(round) {
			_ = r.Handle.Update(round, r.convert) // the next round tries again
		}
		cancel()

		if !backoff.Sleep(ctx, settingsInterval) {
			return
		}
	}
}

func (r *Reconciler) mayBecomeStandby(ctx context.Context) bool {
	// A mirror that is paused, as after a restore, must not touch its source.
	var paused bool
	r.Handle.View(func(m *mirrors.Stored) { paused = m.Mirror.Paused })
	if paused {
		return false
	}

	// Until the level is raised, the operator may roll back, and expects the mirror as it was.
	if release.Require08(ctx, r.Home) != nil {
		return false
	}

	source, err := r.Source(ctx)
	if err != nil {
		return false // the poll reports that
	}

	link := setup.Link{Name: r.Handle.Name, From: source, To: r.Home}
	if isKlamm, _ := link.HasKlammSource(ctx); !isKlamm {
		return false
	}

	f := link.CheckDefaultStandby(ctx)
	if f == nil || f.Code == failure.CodeAuth || f.Code == failure.CodeNotHere {
		r.notStandby.Store(f)
	}
	return f == nil
}

// convert returns the record that makes the mirror a standby, unless somebody has chosen or begun a step meanwhile.
func (r *Reconciler) convert(m *mirrors.Stored) []statelog.Record {
	if _, isChosen := m.Mirror.Properties[mirrors.KeyStandby]; isChosen || !onlyCopies(m.Topics) {
		return nil
	}

	next := *m.Mirror
	next.Properties = mirrors.AsStandby(next.Properties)
	return []statelog.Record{m.PutMirror(&next)}
}

// onlyCopies reports whether all topics flow from the source. A standby would make the originals of topics that have failed
// over read-only, although their clients may have stayed there.
func onlyCopies(topics map[string]*mirrors.Topic) bool {
	for _, t := range topics {
		if t.Phase != mirrors.Copying || t.Reversed {
			return false
		}
	}
	return true
}
