package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/settings"
	"github.com/klamm/klamm/internal/cli/topic"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// The states of a check.
const (
	statusOK      = "ok"
	statusBad     = "bad"
	statusWarning = "warning" // nothing is wrong, but data or service would not survive a failure
	statusUnknown = "unknown" // the brokers do not report it
)

// check is one line of health.
type check struct {
	// Check is brokers, controller, quorum, offline_partitions, under_replicated_partitions, under_min_isr_partitions,
	// single_copies, leaders, topics, log_dirs, disk_space or compaction. Clusters of one broker have no quorum, single_copies and leaders.
	Check  string `json:"check"`
	Status string `json:"status"` // ok, bad, warning or unknown
	Detail string `json:"detail"`
	Try    string `json:"try"` // what to do or to look at next; empty if the check is ok
}

// health returns klamm cluster health.
func health(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "health", Short: "Check the health of the cluster", Args: app.Exactly(),
		Long: "Check the health of the cluster. The exit code is 6 if a check fails. A warning does not fail.\n\n" +
			"With --wait, the command ends when the cluster is healthy: all nodes serve clients, all voters vote\nand all replicas are in sync. In a rolling restart, the next node may stop then.",
		Example: "  klamm cluster health\n  klamm cluster health --wait --timeout 5m              # then the next node may stop\n  klamm cluster health --exit-when ready --timeout 1m   # the same\n  klamm cluster health --watch",
	}
	form := app.OutputFlag(c)
	when := c.Flags().String("exit-when", "", "wait for a state, at most for --timeout: ready")
	wait := c.Flags().Bool("wait", false, "wait until the next node of a rolling restart may stop, at most for --timeout")
	free := c.Flags().Int("min-free", 5, "required free space on each disk, in percent")
	_ = c.RegisterFlagCompletionFunc("exit-when", app.CompleteValues("ready"))
	c.RunE = func(c *cobra.Command, _ []string) error {
		if *when != "" && *when != "ready" {
			return app.Usage(c, "--exit-when %s: the only state is ready", *when)
		}
		if *free < 0 || *free > 100 {
			return app.Usage(c, "--min-free %d: must be from 0 to 100", *free)
		}
		var checks []check
		var err error
		if *when == "" && !*wait {
			checks, err = examine(a, c, *free)
		} else {
			checks, err = await(a, c, *free)
		}
		if checks == nil {
			return err
		}
		if *wait && err == nil && form.Human() {
			a.Say("all replicas are in sync; the next node may stop")
			for _, k := range checks {
				if k.Check == singleCopies && k.Status == statusWarning {
					a.Say("note: partitions with one replica are offline while its node is down: %s", k.Detail)
				}
			}
			return nil
		}
		if err := app.PrintList(a, form, app.List[check]{
			Items: checks,
			Columns: []app.Column[check]{
				{Name: "check", Text: func(r check) string {
					if form.Human() {
						return strings.ReplaceAll(r.Check, "_", " ")
					}
					return r.Check
				}},
				{Name: "status"}, {Name: "detail"}, {Name: "try"},
			},
		}); err != nil {
			return err
		}
		if err == nil {
			err = verdict(checks)
		}
		if err == nil && form.Human() {
			sum(a, checks)
		}
		if err != nil && c.Flags().Changed("watch") {
			// With --watch, a failed check does not end the command.
			app.PrintFailure(failure.From(err), a.Err)
			return nil
		}
		return err
	}
	a.Watchable(c)
	return c
}

// sum says in a sentence what a healthy cluster still lacks.
func sum(a *app.App, checks []check) {
	for _, k := range checks {
		if k.Status == statusWarning {
			a.Say("healthy, with a warning: %s; try: %s", k.Detail, k.Try)
			return
		}
	}
}

// verdict returns a failure if a check is bad.
func verdict(checks []check) error {
	failed := slices.DeleteFunc(slices.Clone(checks), func(k check) bool { return k.Status != statusBad })
	if len(failed) == 0 {
		return nil
	}
	if i := slices.IndexFunc(failed, func(k check) bool { return k.Check == "controller" }); i > 0 {
		failed[0] = failed[i] // without it, nothing else can get better
	}
	if i := slices.IndexFunc(failed, func(k check) bool { return k.Check == "log_dirs" || k.Check == "disk_space" }); i > 0 && strings.HasPrefix(failed[0].Check, "under_") {
		failed[0] = failed[i] // replicas on a full or failed disk fall out of sync
	}
	return &failure.Error{
		Code: failure.CodeUnhealthy, What: fmt.Sprintf("the cluster is unhealthy: %d of %s failed", len(failed), humanize.Count(len(checks), "check")),
		Why: failed[0].Detail, Try: failed[0].Try,
	}
}

// await repeats the checks until all are ok. The cluster need not answer at first.
func await(a *app.App, c *cobra.Command, free int) (checks []check, err error) {
	whole := c.Context()
	ctx, cancel := context.WithTimeout(whole, a.Timeout())
	defer cancel()
	c.SetContext(ctx) // limits every attempt too
	defer c.SetContext(whole)
	for pause := 50 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		now, err := examine(a, c, free)
		if now != nil {
			checks = now
		}
		if err == nil && verdict(now) == nil {
			return now, nil
		}
		var f *failure.Error
		if errors.As(err, &f) && f.Code != failure.CodeUnreachable && f.Code != failure.CodeTimeout {
			return nil, err
		}
		if !client.Sleep(ctx, pause) {
			late := &failure.Error{Code: failure.CodeTimeout, What: "the cluster is not ready after " + humanize.Duration(a.Timeout()), Try: "a longer --timeout"}
			switch v := verdict(checks); {
			case checks != nil && v != nil:
				late.Why = failure.From(v).Why
			case err != nil:
				late.Why = failure.From(err).Error()
			}
			return checks, late
		}
	}
}

// examine runs all checks.
func examine(a *app.App, c *cobra.Command, free int) (checks []check, err error) {
	err = a.Run(c, func(ctx context.Context, cl *client.Client) error {
		s, err := look(ctx, cl, true)
		if err != nil {
			return err
		}
		checks = s.checks(versions(ctx, cl, s.active()), minISRs(ctx, cl, s.topics), logDirs(ctx, cl), free)
		checks = append(checks, s.checkCompaction(ctx, cl)...)
		return nil
	})
	return checks, err
}

// checkCompaction looks for partitions that a broker cannot compact. It returns nothing if there are none.
func (s *survey) checkCompaction(ctx context.Context, cl *client.Client) []check {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, id := range s.active() {
		if names := topic.Uncompacted(ctx, cl, id); len(names) > 0 {
			name, _, _ := strings.Cut(names[0], "/")
			// A restart tries again, so this must not keep a rolling restart waiting.
			return []check{{"compaction", statusWarning, fmt.Sprintf("broker %d cannot compact %s, which will grow: %s", id, humanize.Count(len(names), "partition"), strings.Join(names[:min(3, len(names))], ", ")), "klamm topic describe " + name}}
		}
	}
	return nil
}

// minISRs returns min.insync.replicas of all topics for which the brokers report it.
func minISRs(ctx context.Context, cl *client.Client, topics kadm.TopicDetails) map[string]int {
	const atOnce = 2000
	got := make(map[string]int, len(topics))
	for part := range slices.Chunk(topics.Names(), atOnce) {
		for name, of := range settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: part, Keys: []string{"min.insync.replicas"}}) {
			if n, ok := of.Int("min.insync.replicas"); ok {
				got[name] = int(n)
			}
		}
	}
	return got
}

// checks returns the result of every check.
func (s *survey) checks(versions map[int32]version, minISR map[string]int, dirs kadm.DescribedAllLogDirs, free int) []check {
	list := []check{s.checkBrokers(versions), s.checkController()}
	several := len(s.members) > 1 || len(s.quorum.voters) > 1
	if several {
		list = append(list, s.quorum.check(s.fenced()))
	}
	list = append(list, s.checkPartitions(minISR)...)
	if several {
		list = append(list, s.checkCopies(), s.checkLeaders())
	}
	return append(list, s.checkDirs(dirs, free)...)
}

// singleCopies is the name of the check for partitions with one replica.
const singleCopies = "single_copies"

// checkCopies looks for partitions with one replica, which are gone if their broker is.
func (s *survey) checkCopies() check {
	const name = singleCopies
	var single []kadm.PartitionDetail
	all := s.partitions()
	for _, p := range all {
		if len(p.Replicas) == 1 {
			single = append(single, p)
		}
	}
	if len(single) == 0 {
		return check{name, statusOK, "none", ""}
	}
	return check{name, statusWarning, fmt.Sprintf("%d of %s on one broker only: %s", len(single), humanize.Count(len(all), "partition"), some(single)), "klamm partition move --single-copies"}
}

// checkLeaders looks for partitions that are not led by their preferred leader although it is in sync, and for brokers that
// lead many more or many fewer partitions than others. Brokers without replicas, because they are new or drained, do not count.
func (s *survey) checkLeaders() check {
	const name = "leaders"
	elsewhere, led, holds := 0, map[int32]int{}, map[int32]bool{}
	all := s.partitions()
	for _, p := range all {
		led[p.Leader]++
		for _, id := range p.Replicas {
			holds[id] = true
		}
		if p.Leader >= 0 && p.Leader != p.Replicas[0] && slices.Contains(p.ISR, p.Replicas[0]) {
			elsewhere++
		}
	}
	if elsewhere > 0 {
		return check{name, statusWarning, fmt.Sprintf("%d of %s not led by the preferred leader, although it is in sync", elsewhere, humanize.Count(len(all), "partition")), "klamm partition elect, if it stays like this"}
	}
	holders := slices.DeleteFunc(s.active(), func(id int32) bool { return !holds[id] })
	if len(holders) == 0 {
		return check{name, statusOK, "none", ""}
	}
	by := func(x, y int32) int { return led[x] - led[y] }
	least, most := slices.MinFunc(holders, by), slices.MaxFunc(holders, by)
	// Half more or less than the fair share, and enough of them to matter.
	fair, gap := float64(len(all))/float64(len(holders)), led[most]-led[least]
	if gap > 2 && (float64(led[most]) > 1.5*fair || float64(led[least]) < 0.5*fair) {
		return check{name, statusWarning, fmt.Sprintf("broker %d leads %s, and broker %d leads %d", most, humanize.Count(led[most], "partition"), least, led[least]), "klamm cluster rebalance"}
	}
	if gap > 1 {
		return check{name, statusOK, fmt.Sprintf("from %d to %d on each broker", led[least], led[most]), ""}
	}
	return check{name, statusOK, "spread evenly", ""}
}

// checkBrokers looks for brokers that do not answer or are fenced.
func (s *survey) checkBrokers(versions map[int32]version) check {
	var wrong []string
	try := "klamm node list"
	for _, m := range s.members {
		switch err := versions[m.ID].err; {
		case m.Fenced:
			wrong = append(wrong, fmt.Sprintf("broker %d is fenced", m.ID))
			try = fmt.Sprintf("%s; if it never comes back, klamm node drain %d", s.quorum.startAdvice(m.ID), m.ID)
		case err != nil:
			wrong = append(wrong, fmt.Sprintf("broker %d at %s does not answer: %s", m.ID, m.addr(), errorText(err)))
			try = fmt.Sprintf("start node %d again, or look at its log", m.ID)
			if failure.Expired(err) {
				try = failure.From(err).Try
			}
		}
	}
	switch {
	case len(s.members) == 0:
		return check{"brokers", statusBad, "no brokers", try}
	case len(wrong) > 0:
		return check{"brokers", statusBad, fmt.Sprintf("%d of %d: %s", len(wrong), len(s.members), strings.Join(wrong, "; ")), try}
	case len(s.members) == 1:
		return check{"brokers", statusOK, "1 broker answers", ""}
	}
	return check{"brokers", statusOK, fmt.Sprintf("%d brokers answer", len(s.members)), ""}
}

// checkController looks for the active controller.
func (s *survey) checkController() check {
	if s.controller < 0 {
		return check{"controller", statusBad, "no active controller: topics cannot be changed, and no leader can be elected", startVoters}
	}
	return check{"controller", statusOK, fmt.Sprintf("node %d", s.controller), ""}
}

// checkPartitions looks for partitions that have no leader, too few replicas in sync, or any replica out of sync.
func (s *survey) checkPartitions(minISR map[string]int) []check {
	var offline, few, thin []kadm.PartitionDetail
	all := s.partitions()
	for _, p := range all {
		if p.Leader < 0 {
			offline = append(offline, p)
		} else if settings.RefusesAcksAll(p, minISR[p.Topic]) {
			few = append(few, p)
		}
		if len(p.ISR) < len(p.Replicas) {
			thin = append(thin, p)
		}
	}
	one := func(name, well, wrong string, list []kadm.PartitionDetail) check {
		if len(list) == 0 {
			return check{name, statusOK, well, ""}
		}
		return check{name, statusBad, fmt.Sprintf("%d of %s %s: %s", len(list), humanize.Count(len(all), "partition"), wrong, some(list)), "klamm topic describe " + list[0].Topic}
	}
	list := []check{
		one("offline_partitions", fmt.Sprintf("none of %d", len(all)), "without a leader", offline),
		one("under_replicated_partitions", "none", "with replicas out of sync", thin),
		one("under_min_isr_partitions", "none", "with fewer replicas in sync than min.insync.replicas, so that acks=all fails", few),
	}
	if len(offline) > 0 {
		list[0].Try = fmt.Sprintf("klamm explain %s:%d", offline[0].Topic, offline[0].Partition)
	}
	if len(all) > 0 && len(minISR) == 0 {
		list[2] = check{list[2].Check, statusUnknown, "the brokers do not report min.insync.replicas", ""}
	}
	var unread []string
	s.topics.EachError(func(t kadm.TopicDetail) { unread = append(unread, t.Topic) })
	if len(unread) > 0 {
		slices.Sort(unread)
		list = append(list, check{"topics", statusBad, fmt.Sprintf("%s cannot be described: %s", humanize.Count(len(unread), "topic"), strings.Join(unread[:min(3, len(unread))], ", ")), "klamm topic describe " + unread[0]})
	}
	return list
}

// checkDirs looks for failed log directories and for disks that are nearly full.
func (s *survey) checkDirs(dirs kadm.DescribedAllLogDirs, free int) []check {
	var failed, full []string
	broker, n, told := int32(-1), 0, 0
	least := 100.0
	for _, d := range dirs.Sorted() {
		n++
		if d.Err != nil {
			failed = append(failed, fmt.Sprintf("%s on broker %d: %s", d.Dir, d.Broker, errorText(d.Err)))
			broker = d.Broker
			continue
		}
		if d.TotalBytes <= 0 || d.UsableBytes < 0 {
			continue
		}
		told++
		share := 100 * float64(d.UsableBytes) / float64(d.TotalBytes)
		least = min(least, share)
		if share < float64(free) {
			full = append(full, fmt.Sprintf("%s on broker %d has %s of %s free (%.1f%%)", d.Dir, d.Broker, humanize.Bytes(d.UsableBytes), humanize.Bytes(d.TotalBytes), share))
		}
	}
	list := make([]check, 0, 2)
	switch {
	case n == 0:
		list = append(list, check{"log_dirs", statusUnknown, "the brokers do not report it", ""})
	case len(failed) > 0:
		list = append(list, check{"log_dirs", statusBad, strings.Join(failed, "; "), fmt.Sprintf("klamm node describe %d", broker)})
	default:
		list = append(list, check{"log_dirs", statusOK, fmt.Sprintf("%d online", n), ""})
	}
	switch {
	case told == 0:
		list = append(list, check{"disk_space", statusUnknown, "the brokers do not report it", ""})
	case len(full) > 0:
		list = append(list, check{"disk_space", statusBad, strings.Join(full, "; "), "klamm topic list -o wide, to find large topics"})
	default:
		list = append(list, check{"disk_space", statusOK, fmt.Sprintf("at least %.0f%% free", least), ""})
	}
	return list
}
