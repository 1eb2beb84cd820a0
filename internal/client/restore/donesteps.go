package restore

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// The steps that say how far the restore of a whole cluster has come. All others are made by stepOf.
const (
	stepBegun    = "begun"
	stepComplete = "complete"
)

// stepsAtOnce is how many steps one request records. They fit into tagged.MaxPortableBytes, so every release reads them.
const stepsAtOnce = 3000

// changedSince is the detail of an item that is Skipped.
const changedSince = "it was restored before, and has been changed or deleted since"

// doneSteps has the steps of a restore that the cluster has done. What an operator has changed since is no longer the
// restore's business.
type doneSteps struct {
	done    map[string]bool // by earlier runs
	unsaved []string
}

func newDoneSteps(steps []string) doneSteps {
	j := doneSteps{done: map[string]bool{}}
	for _, step := range steps {
		j.done[step] = true
	}
	return j
}

// stepOf returns the name of a step. docs/reference/format/snapshots.md lists the parts of each kind, which must not change.
func stepOf(parts ...any) string {
	digest := sha256.New()
	for _, part := range parts {
		_, _ = fmt.Fprintf(digest, "%v\x00", part)
	}
	return base64.RawURLEncoding.EncodeToString(digest.Sum(nil)[:12])
}

// add notes steps that are done, or that the cluster did not need.
func (j *doneSteps) add(steps ...string) {
	for _, step := range steps {
		if !j.done[step] {
			j.unsaved = append(j.unsaved, step)
		}
	}
}

// saveDoneSteps has the cluster record the new steps, also after an interruption.
func (r *restoration) saveDoneSteps(ctx context.Context) {
	steps := r.doneSteps.unsaved
	r.doneSteps.unsaved = nil
	if r.DryRun {
		return
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), r.cl.Timeout)
	defer cancel()

	for part := range slices.Chunk(steps, stepsAtOnce) {
		q := tiering.CatalogQuery{Cluster: r.Cluster.ID + "/" + r.Cluster.Generation, Record: part}
		_, err := tiers.Catalog(ctx, r.cl, q)
		if err == nil {
			continue
		}

		// The restored ACLs may have taken this client's rights. restoreACLs is prepared for that.
		if f := failure.From(err); f.Code != failure.CodeAuth {
			f.What = "could not record what is restored, so another run would restore it again"
			f.Try = "klamm doctor, and then this command again, before anybody changes the cluster"
			r.fail(f)
		}
		return
	}
}

// noteSkipped says how to get what this run has left alone.
func (r *restoration) noteSkipped() {
	if slices.ContainsFunc(r.Items, func(i Item) bool { return i.Result == Skipped }) {
		r.note("nothing is restored twice; --again does that, and undoes the changes since")
	}
}
