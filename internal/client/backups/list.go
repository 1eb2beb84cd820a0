package backups

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// Listing has the points of a cluster.
type Listing struct {
	// Cluster is the one that was asked for, or empty for the client's own. Store names the store.
	Cluster, Store string
	// Points are sorted from the oldest on, and never nil.
	Points []Point
	// Damage has the objects without which further points cannot be read.
	Damage []points.Damage

	pins []points.Pin
}

// List returns the points of a cluster in the store, which needs alter on the cluster. Given "", it returns the
// client's own cluster's, which needs describe.
func List(ctx context.Context, cl *client.Client, cluster string) (*Listing, error) {
	answer, err := ask(ctx, cl, points.Query{List: &points.Choice{Cluster: cluster}}, "could not list the restore points")
	if err != nil {
		return nil, err
	}

	if len(answer.Listing.Points)+len(answer.Listing.Damage) == 0 {
		if err := checkStored(ctx, cl, cluster); err != nil {
			return nil, err
		}
	}

	l := &Listing{Cluster: cluster, Store: answer.Store, Points: []Point{}, Damage: answer.Listing.Damage}
	l.pins = answer.Listing.Pins
	for _, s := range answer.Listing.Points {
		point := PointOf(s)
		point.KeptBy = answer.Listing.Scheduled[s.ID]
		for _, pin := range l.pins {
			if pin.Point == s.ID {
				point.addPin(pin)
			}
		}
		l.Points = append(l.Points, point)
	}

	if newest := l.Newest(); newest != nil {
		for _, name := range answer.Listing.LeftOut {
			newest.LeftOutTopics = append(newest.LeftOutTopics, LeftOutTopic{Name: name, Groups: []string{}})
		}
	}
	return l, nil
}

// checkStored tells a cluster without points from one that the store does not have.
func checkStored(ctx context.Context, cl *client.Client, cluster string) error {
	if cluster == "" {
		return nil
	}

	_, err := tiers.Catalog(ctx, cl, tiering.CatalogQuery{Cluster: cluster})
	return err
}

// Newest returns the newest point, which may be incomplete, or nil.
func (l *Listing) Newest() *Point {
	if len(l.Points) == 0 {
		return nil
	}
	return &l.Points[len(l.Points)-1]
}

// Complete returns the complete points, from the oldest on.
func (l *Listing) Complete() []Point {
	return slices.DeleteFunc(slices.Clone(l.Points), func(p Point) bool { return !p.Complete })
}

// Has reports whether the store has a point, even if it cannot be read.
func (l *Listing) Has(id points.ID) bool {
	isUnreadable := func(d points.Damage) bool { return strings.Contains(d.Object, fmt.Sprintf("/%015d-", id)) }
	return slices.ContainsFunc(l.Points, func(p Point) bool { return p.ID == id }) ||
		slices.ContainsFunc(l.Damage, isUnreadable)
}

// IsPinned reports whether a point was created with a name or a time to keep it, and has not been released.
func (l *Listing) IsPinned(id points.ID) bool {
	return slices.ContainsFunc(l.pins, func(p points.Pin) bool { return p.Point == id })
}

// Unreadable returns the failure for the points that cannot be read, or nil if there are none.
func (l *Listing) Unreadable() *failure.Error {
	if len(l.Damage) == 0 {
		return nil
	}

	return &failure.Error{
		Code: failure.CodeUnhealthy,
		What: fmt.Sprintf("%s of %s cannot be read", humanize.Count(len(l.Damage), "point"), owner(l.Cluster)),
		Why:  DescribeDamage(l.Damage),
		Try:  "put the objects back from an earlier version, or use another point",
	}
}

// Delete deletes points of the client's own cluster. One that does not exist is no error.
func Delete(ctx context.Context, cl *client.Client, ids []points.ID) error {
	_, err := ask(ctx, cl, points.Query{Delete: ids}, "could not delete "+humanize.Count(len(ids), "restore point"))
	return err
}
