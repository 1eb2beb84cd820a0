package health

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// TieredStorage is the name of the check for the store, and for uploads to it and reads from it.
const TieredStorage = "tiered_storage"

// checkTiers returns nothing if no broker has a store, or if the brokers do not say; other checks report that.
func checkTiers(ctx context.Context, cl *client.Client) []Result {
	status, err := tiers.Describe(ctx, cl, tiers.Options{})
	if err != nil || !status.Enabled() {
		return nil
	}
	return []Result{JudgeTiers(status, cl.Now())}
}

// JudgeTiers returns the result of the check [TieredStorage] for a cluster that has a store.
func JudgeTiers(s *tiers.Status, now time.Time) Result {
	total := s.Total()
	problems := total.Problems(now)
	switch {
	case total.Upload != nil:
		problems = slices.Insert(problems, 1, disksLast(s))
		return Result{TieredStorage, statusBad, strings.Join(problems, "; "), "klamm doctor"}
	case total.Read != nil:
		return Result{TieredStorage, statusBad, strings.Join(problems, "; "),
			"klamm topic describe " + total.Read.Topic}
	}

	if problem := storeProblem(s.Brokers, now); problem != "" {
		return Result{TieredStorage, StatusWarning, strings.Join(append(problems, problem), "; "), "klamm doctor"}
	}
	if i := slices.IndexFunc(s.Topics, func(t tiers.Topic) bool { return t.Restoring > 0 }); i >= 0 {
		return Result{TieredStorage, StatusWarning, strings.Join(problems, "; "),
			"klamm topic describe " + s.Topics[i].Name}
	}
	if len(s.Topics) == 0 {
		return Result{TieredStorage, statusOK, "no topic is tiered", ""}
	}
	detail := humanize.Count(len(s.Topics), "topic") + ": " + total.Summary()
	return Result{TieredStorage, statusOK, strings.Join(slices.Insert(problems, 0, detail), "; "), ""}
}

func disksLast(s *tiers.Status) string {
	broker, disk, fills := s.FirstFull()
	if !fills {
		return "the disks do not fill up at the current rate"
	}
	return fmt.Sprintf("at the current rate, %s on broker %d is full in %s (%s left)", disk.Path, broker,
		humanize.Duration(time.Duration(disk.FullInMs)*time.Millisecond), humanize.Bytes(disk.RoomBytes))
}

// storeProblem describes the first thing that a broker cannot do in the store, or returns "".
func storeProblem(brokers []tiers.Broker, now time.Time) string {
	for _, b := range brokers {
		text := func(what string, f tiering.Failure) string {
			return fmt.Sprintf("broker %d has not been able to %s %s: %s", b.ID, what, tiers.Since(f, now), f.Error)
		}

		switch {
		case len(b.Checks) > 0:
			return text("use the store", b.Checks[0])
		case b.Snapshots != nil:
			return text("upload snapshots", *b.Snapshots)
		case b.Cleanup != nil:
			return text("delete the objects of deleted topics", *b.Cleanup)
		case b.Store == "" && b.Err == nil:
			return fmt.Sprintf("broker %d has no store, although others have one", b.ID)
		}
	}
	return ""
}
