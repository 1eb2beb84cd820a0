package restore

import (
	"context"
	"fmt"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// findLosses has a broker list the objects of a topic, and reports a failure for each partition that lacks some.
func (r *restoration) findLosses(ctx context.Context, t tiering.StoredTopic) []tiering.Loss {
	if len(t.Stored) == 0 {
		return nil
	}

	catalog, err := tiers.Catalog(ctx, r.cl, tiering.CatalogQuery{Verify: r.homeOf(t)})
	if err != nil {
		f := failure.Wrap(err, "could not check that the objects of topic %s exist", t.Name)
		if r.DryRun {
			r.fail(f)
		} else { // a listing that takes too long must not keep a cluster from coming back
			r.note("%v", f)
		}
		return nil
	}

	for _, loss := range catalog.Losses {
		r.fail(lossFailure(t.Name, loss))
	}
	return catalog.Losses
}

func lossFailure(topic string, loss tiering.Loss) *failure.Error {
	f := &failure.Error{
		Code: failure.CodeUnhealthy,
		What: fmt.Sprintf("%s:%d lacks %s, so about %s cannot be read", topic, loss.Partition,
			humanize.Count(loss.Objects, "object"), humanize.Count(loss.Records, "record")),
		Why: "missing or too short: " + humanize.Some(loss.Keys, len(loss.Keys), ""),
		Try: "put the objects back from a backup or an earlier version, or accept the loss",
	}
	if more := loss.Objects - len(loss.Keys); more > 0 {
		f.Why += fmt.Sprintf(", and %d more", more)
	}
	if loss.OlderEnd != nil {
		f.What = fmt.Sprintf("%s:%d lacks %s, so it comes back from an older manifest, which ends at offset %d",
			topic, loss.Partition, humanize.Count(loss.Objects, "object"), *loss.OlderEnd)
		f.Try = "put the objects back before the topic is restored, or accept the loss"
	}
	return f
}

// describeLosses says how many of a topic's records are lost.
func describeLosses(losses []tiering.Loss, records int64) string {
	var lost int64
	var objects int
	for _, loss := range losses {
		lost += loss.Records
		objects += loss.Objects
	}

	share := "all its records"
	if lost < records {
		share = "about " + humanize.Count(lost, "record")
	}
	return fmt.Sprintf("it has lost %s with %s", share, humanize.Count(objects, "missing object"))
}

// whyEmpty says why the manifests of a topic have no records.
func whyEmpty(t tiering.StoredTopic) string {
	for _, p := range t.Stored {
		if p.End > 0 {
			return "its uploaded records had been deleted, and any later ones are lost"
		}
	}
	return "nothing had been uploaded, so any records that it had are lost"
}
