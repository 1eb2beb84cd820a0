package backups

import (
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/points"
)

// ParseChoice reads the id of a point, a time as [humanize.ParseTime] does, or else a name, which needs [Resolve].
func ParseChoice(text string, now time.Time) (points.Choice, error) {
	if id, ok := points.ParseID(text); ok {
		return points.Choice{Point: id}, nil
	}

	at, err := humanize.ParseTime(text, now)
	if err != nil && points.CheckName(text) == nil {
		return points.Choice{Name: text}, nil
	}
	if err != nil {
		return points.Choice{}, fmt.Errorf("%w, nor a point such as 20260131-150405.000", err)
	}
	if at.UnixMilli() <= 0 || at.Year() > 9999 { // the zero time would choose the newest point
		return points.Choice{}, fmt.Errorf("no point can have been taken at %s", text)
	}
	return points.Choice{At: at}, nil
}

// Explicit reports whether a choice names a point or a time.
func Explicit(c points.Choice) bool { return c.Point != 0 || c.Name != "" || !c.At.IsZero() }

// NoSuchPoint returns the failure for a choice that no point matches. oldest is the oldest complete one, or nil.
func NoSuchPoint(c points.Choice, oldest *points.Summary) *failure.Error {
	f := &failure.Error{Code: failure.CodeNotFound, Try: ListCommand(c.Cluster)}

	switch {
	case c.Point != 0:
		f.What = fmt.Sprintf("%s has no point %s", owner(c.Cluster), c.Point)
	case !c.At.IsZero():
		f.What = fmt.Sprintf("%s has no complete point from %s or earlier", owner(c.Cluster), humanize.Time(c.At.UnixMilli()))
	default:
		f.What = owner(c.Cluster) + " has no complete point"
	}

	if oldest != nil {
		f.Why = fmt.Sprintf("its oldest complete one is %s, from %s", oldest.ID, humanize.Time(oldest.TakenAt.UnixMilli()))
	}
	return f
}

// ListCommand returns the command that lists the points of a cluster in the store, or of this one for "".
func ListCommand(cluster string) string { return "klamm backup list" + FromStore(cluster) }

// FromStore returns the flag that names a cluster, after a space. It is empty for "".
func FromStore(cluster string) string {
	if cluster == "" {
		return ""
	}
	return " --from-store " + humanize.Quote(cluster)
}

func owner(cluster string) string {
	if cluster == "" {
		return "this cluster"
	}
	return "cluster " + cluster
}
