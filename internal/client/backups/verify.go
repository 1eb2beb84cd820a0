package backups

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/protocol/points"
)

// Verdict is what reading a point has found.
type Verdict struct {
	Point
	// Intact says that all its objects exist, and have the bytes that were written.
	Intact bool `json:"intact"`
	// Read counts the bytes that were checked.
	Read int64 `json:"read_bytes"`
	// Damage is never nil.
	Damage []points.Damage `json:"damage"`
	// Whole is the name of the newest point that is complete and intact, if this one is damaged and there is any.
	Whole *string `json:"newest_whole_point"`

	cluster string
	// unsearched says why Whole is unknown, or is nil.
	unsearched error
}

// Verify has a broker read a point and check every checksum, which needs alter on the cluster. If the point is damaged,
// it reads others until one is whole. Damage is no error; see [Verdict.Err].
func Verify(ctx context.Context, cl *client.Client, choice points.Choice, progress Progress) (*Verdict, error) {
	choice, err := Resolve(ctx, cl, choice)
	if err != nil {
		return nil, err
	}

	v, err := verifyOne(ctx, cl, choice, progress)
	if err != nil || v.Intact {
		return v, err
	}

	v.Whole, v.unsearched = findWhole(ctx, cl, v, progress)
	return v, nil
}

// Err returns a failure if the point is damaged or incomplete.
func (v *Verdict) Err() error {
	if v.Intact {
		if f := v.Incompleteness(); f != nil {
			return f
		}
		return nil
	}

	f := &failure.Error{
		Code: failure.CodeUnhealthy,
		What: fmt.Sprintf("point %s has %s", v.Name, CountDamage(v.Damage)),
		Why:  DescribeDamage(v.Damage),
		Try:  "klamm backup create --full, because later points may share these objects",
	}
	if v.cluster != "" {
		f.Try = "put the objects back from an earlier version; if that cluster still runs, klamm backup create --full there"
	}

	switch {
	case v.unsearched != nil:
		f.Why += "\nit is unknown which point is whole: " + v.unsearched.Error()
	case v.Whole == nil:
		f.What += ", and no point is whole"
	default:
		f.What += "; the newest whole point is " + *v.Whole
	}
	return f
}

func verifyOne(ctx context.Context, cl *client.Client, choice points.Choice, progress Progress) (*Verdict, error) {
	v := &Verdict{Damage: []points.Damage{}, cluster: choice.Cluster}
	q := points.VerifyQuery{Choice: choice}
	seen := map[points.Damage]bool{}

	for {
		answer, err := ask(ctx, cl, points.Query{Verify: &q}, "could not verify the restore point")
		if err != nil {
			return nil, err
		}

		part := answer.Verification
		if part.Point == nil {
			return nil, cmp.Or(checkStored(ctx, cl, choice.Cluster), error(NoSuchPoint(q.Choice, nil)))
		}

		v.Point = PointOf(*part.Point)
		v.Read = part.Bytes
		for _, d := range part.Damage {
			if !seen[d] {
				seen[d] = true
				v.Damage = append(v.Damage, d)
			}
		}

		if part.Cursor == 0 {
			v.Intact = len(v.Damage) == 0
			return v, nil
		}
		progress.show("point %s: read %s", v.Name, describeProgress(part.Progress))
		q = points.VerifyQuery{Choice: points.Choice{Cluster: choice.Cluster, Point: v.ID}, Cursor: part.Cursor}
	}
}

// findWhole returns the name of the newest point that is complete and intact, or nil.
func findWhole(ctx context.Context, cl *client.Client, damaged *Verdict, progress Progress) (*string, error) {
	listing, err := List(ctx, cl, damaged.cluster)
	if err != nil {
		return nil, err
	}

	candidates := slices.DeleteFunc(listing.Complete(), func(p Point) bool { return p.ID == damaged.ID })
	known := slices.Clone(damaged.Damage)
	for len(candidates) > 0 {
		choice := points.Choice{Cluster: damaged.cluster, Point: candidates[len(candidates)-1].ID}
		candidates = candidates[:len(candidates)-1]

		// Hundreds of points may share a damaged object. A plan rules them out without reading their records.
		// The latest few objects are enough for that, and keep the query within its limit.
		const maxAvoided = 200
		avoid := Objects(known[max(0, len(known)-maxAvoided):])
		plan, err := Plan(ctx, cl, points.RestoreQuery{Choice: choice, Avoid: avoid})
		if err == nil && len(plan.Damage) > 0 {
			newest := client.Deref(plan.Whole).ID
			candidates = slices.DeleteFunc(candidates, func(p Point) bool { return p.ID > newest })
			continue
		}

		switch v, err := verifyOne(ctx, cl, choice, progress); {
		case err != nil && failure.From(err).Code == failure.CodeNotFound: // it has expired meanwhile
		case err != nil:
			return nil, err
		case v.Intact:
			return &v.Name, nil
		default:
			known = append(known, v.Damage...)
		}
	}
	return nil, nil
}
