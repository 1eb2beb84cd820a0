package backups

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/points"
)

// KeptByRequest is the Point.KeptBy of a point that was created with a name or a time to keep it.
const KeptByRequest = "request"

// addPin describes a point's pin. Of several, the one that lasts longest counts.
func (p *Point) addPin(pin points.Pin) {
	p.Label = cmp.Or(p.Label, pin.Name)
	isFirst := p.KeptBy != KeptByRequest
	p.KeptBy = KeptByRequest

	until := time.UnixMilli(pin.UntilMs).UTC()
	switch {
	case pin.UntilMs == 0:
		p.KeptUntil = nil
	case isFirst || p.KeptUntil != nil && p.KeptUntil.Before(until):
		p.KeptUntil = &until
	}
}

// Kept says for how long a point is kept beyond the retention, or returns "".
func (p Point) Kept() string {
	switch {
	case p.KeptBy != KeptByRequest:
		return p.KeptBy
	case p.KeptUntil == nil:
		return "until it is released"
	}
	return "until " + humanize.Time(p.KeptUntil.UnixMilli())
}

// Resolve returns a choice that has the point's id instead of its name. Brokers know only ids.
func Resolve(ctx context.Context, cl *client.Client, c points.Choice) (points.Choice, error) {
	if c.Name == "" {
		return c, nil
	}

	listing, err := List(ctx, cl, c.Cluster)
	if Unsupported(err) { // so no point has that name
		listing = &Listing{Cluster: c.Cluster}
	} else if err != nil {
		return c, err
	}
	return listing.Resolve(c)
}

// Resolve is the function of that name for the points of a listing.
func (l *Listing) Resolve(c points.Choice) (points.Choice, error) {
	if c.Name == "" {
		return c, nil
	}

	if i := slices.IndexFunc(l.pins, func(p points.Pin) bool { return p.Name == c.Name }); i >= 0 {
		return points.Choice{Cluster: c.Cluster, Point: l.pins[i].Point}, nil
	}
	return c, &failure.Error{
		Code: failure.CodeUsage, // it may as well be a time that is misspelled
		What: fmt.Sprintf("%s has no point with the name %s", owner(l.Cluster), c.Name),
		Why:  "nor is that a point such as 20260131-150405.000, or a time such as 2026-01-31T15:04:05Z or -1h",
		Try:  ListCommand(l.Cluster),
	}
}

// checkNameIsFree fails if a point of the client's own cluster has a name.
func checkNameIsFree(ctx context.Context, cl *client.Client, name string) error {
	listing, err := List(ctx, cl, "")
	if err != nil {
		return err
	}

	i := slices.IndexFunc(listing.pins, func(p points.Pin) bool { return p.Name == name })
	if i < 0 {
		return nil
	}
	return &failure.Error{
		Code: failure.CodeExists,
		What: fmt.Sprintf("point %s has the name %s already", listing.pins[i].Point, name),
		Try:  "another name, or klamm backup release " + name,
	}
}

// Release takes the names of points of the client's own cluster away, and lets them expire like any other.
func Release(ctx context.Context, cl *client.Client, ids []points.ID) error {
	_, err := ask(ctx, cl, points.Query{Release: ids}, "could not release "+humanize.Count(len(ids), "restore point"))
	return err
}
