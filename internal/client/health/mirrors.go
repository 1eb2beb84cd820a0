package health

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/kafka/mirrored"
	"github.com/klamm/klamm/internal/protocol/mirroring"
)

// Mirrors is the name of the check that mirrors work and keep up.
const Mirrors = "mirrors"

// checkMirrors returns nothing if there are no mirrors. copies has the mirror of each read-only topic.
func (s *Cluster) checkMirrors(ctx context.Context, cl *client.Client, copies map[string]string) []Result {
	if !s.Topics.Has(mirrors.StateTopic) {
		if len(copies) == 0 {
			return nil
		}

		// No mirror was ever defined here, so none has left them behind.
		detail := humanize.Count(len(copies), "read-only topic") + " of an import, or of a mirror that is defined elsewhere"
		return []Result{{Mirrors, statusOK, detail, ""}}
	}

	ctx, cancel := context.WithTimeout(ctx, BrokerTimeout)
	defer cancel()

	store := mirrors.Open(cl)
	defer store.Close()

	all, err := store.List(ctx)
	if err != nil {
		return []Result{Unknown(Mirrors, "topic "+mirrors.StateTopic+" cannot be read", err)}
	}
	return judgeMirrors(all, copies)
}

func judgeMirrors(all []*mirrors.Description, copies map[string]string) []Result {
	for _, d := range all {
		if problems := d.Problems(); len(problems) > 0 {
			detail := fmt.Sprintf("mirror %s has %s: %s", d.Name, humanize.Count(len(problems), "problem"), problems[0])
			return []Result{{Mirrors, statusBad, detail + verdictOf(d), "klamm mirror describe " + d.Name}}
		}
	}

	for _, d := range all {
		if behind := time.Duration(d.Seconds) * time.Second; behind > mirrors.MaxLag {
			detail := fmt.Sprintf("mirror %s is %s, and %s behind its source", d.Name, d.State, humanize.Duration(behind))
			return []Result{{Mirrors, StatusWarning, detail + verdictOf(d), "klamm mirror describe " + d.Name}}
		}
		if d.Failover != nil && d.Failover.AtRisk {
			detail := "mirror " + d.Name + " is not ready to take over"
			return []Result{{Mirrors, StatusWarning, detail + verdictOf(d), "klamm mirror describe " + d.Name}}
		}
	}

	names := client.Map(all, func(d *mirrors.Description) string { return d.Name })
	for _, topic := range slices.Sorted(maps.Keys(copies)) {
		if !slices.Contains(names, copies[topic]) && !mirroring.IsImport(copies[topic]) {
			detail := fmt.Sprintf("topic %s is read-only, but this cluster has no mirror %s", topic, copies[topic])
			try := fmt.Sprintf("unless another cluster's mirror writes it, klamm topic alter %s --unset %s",
				topic, mirroring.KeyName)
			return []Result{{Mirrors, StatusWarning, detail, try}}
		}
	}

	if len(all) == 0 {
		return nil
	}

	detail := humanize.Count(len(all), "mirror") + " without problems"
	if len(all) == 1 {
		detail += verdictOf(all[0])
	}
	return []Result{{Mirrors, statusOK, detail, ""}}
}

// verdictOf returns what a failover would cost, as the end of a detail.
func verdictOf(d *mirrors.Description) string {
	if d.Failover == nil {
		return ""
	}
	return "; " + d.Failover.Summary
}

// isMirror reports whether one of some topics is a mirror. The service whose topics they are then runs in the source.
func isMirror(ctx context.Context, cl *client.Client, topics ...string) bool {
	ctx, cancel := context.WithTimeout(ctx, BrokerTimeout)
	defer cancel()

	return mirrored.IsError(mirrored.Check(ctx, cl, client.WithReadableConfig(ctx, topics...)...))
}
