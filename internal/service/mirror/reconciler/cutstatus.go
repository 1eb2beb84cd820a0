package reconciler

import (
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/mirrors"
)

// cutReport is what the goroutine that takes cuts tells the one that reports.
type cutReport struct {
	// cut is the head of the common cut, or zero if a failover could not use that.
	cut mirrors.CommonCut
	// since is when this reconciler began to work in the present direction.
	since time.Time
	// waiting says why no newer cut is stored, or is nil.
	waiting error
}

func (r *cutReport) waitingOrNil() error {
	if r == nil {
		return nil
	}
	return r.waiting
}

// cutNotes adds a standby's common cut to the status, and says why it is old.
func (r *Reconciler) cutNotes(status *mirrors.Status, topics map[string]*mirrors.Topic) []mirrors.Note {
	report := r.cutReport.Load()
	if err := report.waitingOrNil(); !r.Definition.Standby && err != nil {
		what := "its copies are not compacted or trimmed until it has stopped being a standby: " + failure.Text(err)
		return []mirrors.Note{{Kind: "mirror", Name: r.Handle.Name, What: what, Problem: true}}
	}
	if f := r.notStandby.Load(); f != nil && onlyCopies(topics) {
		return []mirrors.Note{{Kind: mirrors.KindStandby, Name: r.Handle.Name, What: f.What, Try: f.Try}}
	}
	if _, flows := direction(topics); !r.Definition.Standby || !flows {
		return nil
	}

	if report == nil { // the previous reconciler's cut is still the stored one
		status.Cut = new(client.Deref(r.reported.Cut))
		return nil
	}

	status.Cut = &mirrors.CutStatus{At: report.cut.At, LastWhole: report.cut.LastWhole}
	age := time.Since(report.since)
	if !report.cut.At.IsZero() {
		age = time.Since(report.cut.At)
	}

	status.Cut.Overdue = age > mirrors.MaxLag
	switch {
	case r.failure != nil:
		return nil
	case report.waiting == nil || age < mirrors.OldCut:
		return r.partialCutNotes(report.cut)
	}

	return []mirrors.Note{{
		Kind:    "mirror",
		Name:    r.Handle.Name,
		What:    "the standby has no recent cut: " + failure.Text(report.waiting),
		Try:     failure.From(report.waiting).Try,
		Problem: status.Cut.Overdue && !report.cut.At.IsZero(), // a first copy may take days
	}}
}

// partialCutNotes says which topics the common cut lacks. Each has a note of its own if that is a problem.
func (r *Reconciler) partialCutNotes(cut mirrors.CommonCut) []mirrors.Note {
	if len(cut.Lacks) == 0 {
		return nil
	}

	what := "groups without transactions keep older offsets, because the standby's cut lacks records of " +
		humanize.Pick(len(cut.Lacks), "topic ", "topics ") + humanize.List(cut.Lacks)
	return []mirrors.Note{{Kind: "mirror", Name: r.Handle.Name, What: what}}
}
