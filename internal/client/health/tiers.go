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

// checkTiers returns nothing if the cluster has no tiered storage.
func checkTiers(ctx context.Context, cl *client.Client) []Result {
	status, err := tiers.Describe(ctx, cl, tiers.Options{})
	if err != nil {
		return []Result{Unknown(TieredStorage, "the brokers have not reported their store", err)}
	}

	missed := unanswered{}
	for _, b := range status.Brokers {
		if b.Err != nil {
			missed[b.ID] = b.Err
		}
	}

	switch {
	case status.Wanted():
		return missed.qualify(TieredStorage, JudgeTiers(status, cl.Now()))
	case len(missed) == len(status.Brokers):
		return missed.qualify(TieredStorage)
	}
	return nil // a broker has said that it has no store, and all need one
}

// JudgeTiers returns the result of the check [TieredStorage] for a cluster that wants a store. The first line of the
// detail is short enough for a table, and the store's errors follow it.
func JudgeTiers(s *tiers.Status, now time.Time) Result {
	total := s.Total()
	problems := total.Problems(now)
	result := func(status, try string, first ...string) Result {
		return Result{TieredStorage, status, strings.Join(append(first, problems...), "\n"), try}
	}

	failing := func(p *tiers.Problem) Result {
		return result(statusBad, "klamm topic describe "+p.Topic, p.Headline(), p.Error)
	}

	// These two make uploads and reads fail as well.
	if p := s.Find(tiering.OtherOwner); p != nil {
		return failing(p)
	}
	if unshared := s.Unshared(); unshared != "" {
		return result(statusBad, tiers.ShareRemedy, unshared)
	}

	switch {
	case total.Upload != nil:
		problems = problems[1:]
		return result(statusBad, "klamm doctor", total.Upload.Headline("uploads", now), disksLast(s), total.Upload.Error)
	case total.Read != nil:
		problems = problems[1:]
		return result(statusBad, "klamm topic describe "+total.Read.Topic,
			total.Read.Headline("reads from the store", now), total.Read.Error)
	}

	if i := slices.IndexFunc(s.Brokers, func(b tiers.Broker) bool { return b.Storeless > 0 }); i >= 0 {
		id := s.Brokers[i].ID
		return result(statusBad,
			fmt.Sprintf("restart node %d with remote.log.storage.system.enable=true and the rsm.config keys", id),
			fmt.Sprintf("broker %d has replicas of tiered topics, but no store", id))
	}
	if i := slices.IndexFunc(s.Topics, func(t tiers.Topic) bool { return t.Offline > 0 }); i >= 0 {
		return result(statusBad, "klamm explain "+s.Topics[i].Name)
	}
	if p := s.Find(tiering.NotInStore, tiering.TakeOverRefused, tiering.DisablingStalled); p != nil {
		return failing(p)
	}

	if problem := storeProblem(s.Brokers, now); problem != "" {
		return result(StatusWarning, "klamm doctor", problem)
	}
	if i := slices.IndexFunc(s.Topics, func(t tiers.Topic) bool { return t.Restoring > 0 }); i >= 0 {
		return result(StatusWarning, "klamm topic describe "+s.Topics[i].Name)
	}
	if len(s.Topics) == 0 {
		return Result{TieredStorage, statusOK, "no topic is tiered", ""}
	}
	detail := humanize.Count(len(s.Topics), "topic") + ": " + total.Summary()
	return result(statusOK, "", detail)
}

func disksLast(s *tiers.Status) string {
	if broker, disk, fills := s.FirstFull(); fills {
		return fmt.Sprintf("at the current rate, %s on broker %d is full in about %s (%s left)", disk.Path, broker,
			roughly(time.Duration(disk.FullInMs)*time.Millisecond), humanize.Bytes(disk.RoomBytes))
	}

	for _, b := range s.Brokers {
		if slices.ContainsFunc(b.Disks, func(d tiering.DiskStatus) bool { return d.Measuring }) {
			return "it is too early to say how long the disks last"
		}
	}
	return "the disks do not fill up at the current rate"
}

// roughly formats an estimate in one unit, and rounds it down.
func roughly(d time.Duration) string {
	for _, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute} {
		if d >= 2*unit {
			return humanize.Duration(d.Truncate(unit))
		}
	}
	return humanize.Duration(d.Truncate(time.Second))
}

// storeProblem describes the first thing that a broker cannot do in the store, or returns "".
func storeProblem(brokers []tiers.Broker, now time.Time) string {
	for _, b := range brokers {
		text := func(what string, f tiering.Failure) string {
			return fmt.Sprintf("broker %d has not been able to %s %s\n%s", b.ID, what, tiers.Since(f, now), f.Error)
		}

		switch {
		case len(b.Checks) > 0:
			return text("use the store", b.Checks[0])
		case b.Snapshots != nil:
			return text("upload snapshots", *b.Snapshots)
		case b.Marking != nil:
			return text("renew its mark in the store", *b.Marking)
		case b.Cleanup != nil:
			return text("delete the objects of deleted topics", *b.Cleanup)
		case b.Ignored != "":
			return fmt.Sprintf("broker %d has started without its store, so it uploads no records or backups\n%s", b.ID, b.Ignored)
		case b.LacksStore():
			return fmt.Sprintf("broker %d has no store, although others have one, so it gets no tiered partitions", b.ID)
		}
	}
	return ""
}
