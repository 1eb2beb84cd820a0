// Package health describes the brokers and the metadata quorum of a cluster, and checks whether it is healthy.
package health

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// The states of a check.
const (
	statusOK      = "ok"
	statusBad     = "bad"
	StatusWarning = "warning" // nothing is wrong, but data or service would not survive a failure
	statusUnknown = "unknown" // the check could not look at everything; see Unknown
)

// Result is the result of one check.
type Result struct {
	// Check is the name of a row in Definitions. Clusters of one broker have no quorum, single_copies and leaders.
	Check  string `json:"check"`
	Status string `json:"status"` // ok, bad, warning or unknown
	Detail string `json:"detail"`
	Try    string `json:"try"` // what to do or to look at next; empty if the check is ok
}

// Report has the result of every check.
type Report []Result

// Options configure Check.
type Options struct {
	MinFree int // the free space that each disk needs, in percent
	// Services are checked besides those that the cluster knows.
	Services NamedServices
	// Heartbeats is for a caller that repeats the checks every few seconds. Without it, they wait for a service that is silent.
	Heartbeats *reports.Watch
}

// Check runs all checks. It fails only if it cannot describe the cluster.
func Check(ctx context.Context, cl *client.Client, o Options) (Report, error) {
	findings, err := Diagnose(ctx, cl, o)
	if err != nil {
		return nil, err
	}

	return client.Map(findings, func(f Finding) Result { return f.Result }), nil
}

// Diagnose is like Check, and says which failures only follow from others.
func Diagnose(ctx context.Context, cl *client.Client, o Options) ([]Finding, error) {
	s, err := Describe(ctx, cl, true)
	if err != nil {
		return nil, err
	}
	s.askBalancer(ctx, cl)

	// During a restore, services and groups wait for it, and so would their checks.
	backups, restoring := checkBackups(ctx, cl)

	// A service or a broker that hangs must not hold up the other checks.
	var running runningChecks
	running.start(func() []Result { return checkTiers(ctx, cl) })
	running.start(func() []Result { return checkFeatures(ctx, cl) })
	if !restoring {
		read := sync.OnceValue(func() reported { return s.readReports(ctx, cl, o.Heartbeats) })
		running.start(func() []Result { return s.checkServices(ctx, cl, o.Services, read) })
		running.start(func() []Result { return s.checkDelayTopics(ctx, cl, read) })
		running.start(func() []Result { return checkHeldPartitions(ctx, cl) })
		running.start(func() []Result { return checkErasures(ctx, cl) })
	}

	var hiddenTopics int
	running.checks.Go(func() { hiddenTopics = s.countHiddenTopics(ctx, cl) })

	minISRs, copies := s.topicSettings(ctx, cl)
	if !restoring {
		running.start(func() []Result { return client.Map(s.checkMirrors(ctx, cl, copies), Result.onOneLine) })
	}

	// The check of the brokers reports those that do not answer, so the following ones need not wait for them again.
	versions := Versions(ctx, cl, s.Answering())
	brokers := slices.DeleteFunc(s.Answering(), func(id int32) bool { return versions[id].Err != nil })
	running.start(func() []Result { return CheckDiskLoad(ctx, cl, brokers) })
	running.start(func() []Result { return checkWALs(ctx, cl, brokers) })
	running.start(func() []Result { return checkDamage(ctx, cl, brokers) })
	running.start(func() []Result { return checkScrubs(ctx, cl, brokers) })
	running.start(func() []Result { return checkCompaction(ctx, cl, brokers) })
	running.start(func() []Result { return s.checkCertificates(ctx, cl, brokers) })

	s.askSlowDisks(ctx, cl, brokers)
	dirs := s.askDirs(ctx, cl, brokers)
	report := slices.Concat(s.checks(versions, minISRs, dirs, o.MinFree), s.checkBalancer(cl.Now()), backups, running.wait())
	slices.SortStableFunc(report, func(x, y Result) int { return position(x.Check) - position(y.Check) })

	return s.findings(s.withHiddenTopics(report, hiddenTopics), versions, minISRs), nil
}

// runningChecks collects the results of checks that run at the same time.
type runningChecks struct {
	checks  sync.WaitGroup
	mu      sync.Mutex // guards results
	results []Result
}

func (r *runningChecks) start(check func() []Result) {
	r.checks.Go(func() {
		results := check()

		r.mu.Lock()
		defer r.mu.Unlock()
		r.results = append(r.results, results...)
	})
}

func (r *runningChecks) wait() []Result {
	r.checks.Wait()
	return r.results
}

// Err returns a failure if a check is bad.
func (checks Report) Err() error {
	failed := slices.DeleteFunc(slices.Clone(checks), func(k Result) bool { return k.Status != statusBad })
	if len(failed) == 0 {
		return nil
	}
	if i := slices.IndexFunc(failed, func(k Result) bool { return k.Check == Controller }); i > 0 {
		failed[0] = failed[i] // without it, nothing else can get better
	}
	ofDisks := func(k Result) bool { return k.Check == LogDirectories || k.Check == DiskSpace || k.Check == SlowDisks }
	if i := slices.IndexFunc(failed, ofDisks); i > 0 && strings.HasPrefix(failed[0].Check, "under_") {
		failed[0] = failed[i] // replicas on a full, failed or slow disk fall out of sync
	}
	return &failure.Error{
		Code: failure.CodeUnhealthy, What: fmt.Sprintf("the cluster is unhealthy: %d of %s failed",
			len(failed), humanize.Count(len(checks), "check")),
		Why: failed[0].Headline(), Try: failed[0].Try,
	}
}

// Headline returns the first line of the detail.
func (r Result) Headline() string {
	line, _, _ := strings.Cut(r.Detail, "\n")
	return line
}

// onOneLine is for a result that quotes names which users choose. A line break in one would end the headline.
func (r Result) onOneLine() Result {
	r.Detail = text.Visible(r.Detail)
	r.Try = VisibleCommand(r.Try)
	return r
}

// VisibleCommand returns a command as one line that cannot control a terminal, and that means the same to a shell. Its names
// must be quoted by humanize.Quote, so that each hidden character is between single quotes.
func VisibleCommand(command string) string {
	return string(text.ReplaceHidden([]byte(command), func(dst []byte, _ rune, raw []byte) []byte {
		dst = append(dst, `'$'`...)
		for _, b := range raw {
			dst = fmt.Appendf(dst, `\x%02x`, b)
		}
		return append(dst, `''`...)
	}))
}

// IsUnknown reports whether the check could not look at everything.
func (r Result) IsUnknown() bool { return r.Status == statusUnknown }

func (r Result) isProblem() bool { return r.Status == statusBad || r.Status == StatusWarning }

// OfNodes returns the checks that decide whether a node may stop.
func (checks Report) OfNodes() Report {
	return slices.DeleteFunc(slices.Clone(checks), func(k Result) bool { return !k.HoldsUpRestart() })
}

// checkCompaction looks for partitions that a broker cannot compact. It returns nothing if there are none.
func checkCompaction(ctx context.Context, cl *client.Client, brokers []int32) []Result {
	found, missed := askEach(ctx, brokers, func(ctx context.Context, id int32) ([]string, error) {
		return topics.Uncompacted(ctx, cl, id)
	})

	for i, names := range found {
		if len(names) == 0 {
			continue
		}

		// A restart tries again, so this must not keep a rolling restart waiting.
		topic, _, _ := strings.Cut(names[0], "/")
		detail := fmt.Sprintf("broker %d cannot compact %s, which will grow: %s",
			brokers[i], humanize.Count(len(names), "partition"), strings.Join(names[:min(3, len(names))], ", "))
		return []Result{{Compaction, StatusWarning, detail, "klamm topic describe " + topic}}
	}

	return missed.qualify(Compaction)
}

// topicSettings returns min.insync.replicas of all topics for which the brokers report it, and the mirror of each read-only one.
// It also notes which topics are queues.
func (s *Cluster) topicSettings(ctx context.Context, cl *client.Client) (minISRs map[string]int, copies map[string]string) {
	const atOnce, keyMinISR = 2000, "min.insync.replicas"
	minISRs = make(map[string]int, len(s.Topics))
	copies = map[string]string{}
	s.queues = map[string]bool{}

	keys := []string{keyMinISR, mirroring.KeyName, queue.KeyEnable}
	for part := range slices.Chunk(s.Topics.Names(), atOnce) {
		query := settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: part, Keys: keys}
		for name, of := range settings.Describe(ctx, cl, query) {
			if queue.IsQueue(map[string]string{queue.KeyEnable: of.Value(queue.KeyEnable)}) {
				s.queues[name] = true
			}
			if n, ok := of.Int(keyMinISR); ok {
				minISRs[name] = int(n)
			}
			if mirror := strings.TrimSpace(of.Value(mirroring.KeyName)); mirror != "" {
				copies[name] = mirror
			}
		}
	}
	return minISRs, copies
}

// checks returns the result of every check.
func (s *Cluster) checks(versions map[int32]Version, minISR map[string]int, dirs kadm.DescribedAllLogDirs, free int) Report {
	list := Report{s.checkBrokers(versions), s.checkController()}
	several := len(s.Members) > 1 || len(s.quorum.Voters) > 1
	if several {
		list = append(list, s.quorum.check(s.Fenced()))
	}
	list = append(list, s.checkPartitions(minISR)...)
	if several {
		list = append(list, s.checkShortage()...)
		list = append(list, s.checkCopies(), s.checkLeaders())
		list = append(list, s.checkSlowDisks()...)
	}
	return append(list, s.checkDirs(dirs, free)...)
}

// checkCopies looks for partitions with one replica, which are gone if their broker is.
func (s *Cluster) checkCopies() Result {
	const name = SingleCopies
	var single []kadm.PartitionDetail
	all := s.partitions()
	for _, p := range all {
		if len(p.Replicas) == 1 {
			single = append(single, p)
		}
	}
	if len(single) == 0 {
		return Result{name, statusOK, "none", ""}
	}
	detail := fmt.Sprintf("%s on one broker only: %s", humanize.Are(len(single), len(all), "partition"), some(single))
	return Result{name, StatusWarning, detail, "klamm partition move --single-copies"}
}

// checkLeaders looks for partitions that are not led by their preferred leader although it is in sync, and for brokers that
// lead many more or many fewer partitions than others. Brokers without replicas, because they are new or drained, do not count.
func (s *Cluster) checkLeaders() Result {
	const name = Leaders
	elsewhere, led, holds := 0, map[int32]int{}, map[int32]bool{}
	all := topics.All(s.Topics)
	for _, p := range all {
		// A queue keeps its leader for as long as an election would repeat long jobs, and nobody has to act on that.
		if s.queues[p.Topic] && p.Leader >= 0 && slices.Contains(p.ISR, p.Replicas[0]) {
			p.Leader = p.Replicas[0]
		}

		led[p.Leader]++
		for _, id := range p.Replicas {
			holds[id] = true
		}
		if p.Leader >= 0 && p.Leader != p.Replicas[0] && slices.Contains(p.ISR, p.Replicas[0]) {
			elsewhere++
		}
	}
	if elsewhere > 0 {
		detail := humanize.Are(elsewhere, len(all), "partition") + " not led by the preferred leader, although it is in sync"
		return Result{name, StatusWarning, detail, "klamm partition elect, if it stays like this"}
	}
	holders := slices.DeleteFunc(s.Answering(), func(id int32) bool { return !holds[id] })
	if len(holders) == 0 {
		return Result{name, statusOK, "none", ""}
	}
	by := func(x, y int32) int { return led[x] - led[y] }
	least, most := slices.MinFunc(holders, by), slices.MaxFunc(holders, by)
	// Half more or less than the fair share, and enough of them to matter.
	fair, gap := float64(len(all))/float64(len(holders)), led[most]-led[least]
	if gap > 2 && (float64(led[most]) > 1.5*fair || float64(led[least]) < 0.5*fair) {
		detail := fmt.Sprintf("broker %d leads %s, and broker %d leads %d",
			most, humanize.Count(led[most], "partition"), least, led[least])
		return Result{name, StatusWarning, detail, s.evenOut()}
	}
	if gap > 1 {
		return Result{name, statusOK, fmt.Sprintf("from %d to %d on each broker", led[least], led[most]), ""}
	}
	return Result{name, statusOK, "spread evenly", ""}
}

// checkBrokers looks for brokers that do not answer or are fenced.
func (s *Cluster) checkBrokers(versions map[int32]Version) Result {
	var wrong []string
	try := "klamm node list"
	for _, m := range s.Members {
		switch err := versions[m.ID].Err; {
		case m.Fenced:
			wrong = append(wrong, fmt.Sprintf("broker %d is down or cut off, so the controller has fenced it", m.ID))
			try = fmt.Sprintf("%s; if it never comes back, klamm node drain %d", s.quorum.StartAdvice(m.ID, fmt.Sprintf("start node %d again", m.ID)), m.ID)
			if s.balancer != nil && s.balancer.Emptied(m.ID) {
				try = fmt.Sprintf("start node %d again; it holds no partitions, so if it is gone for good, "+
					"klamm node remove %[1]d", m.ID)
			}
		case m.Silent:
			wrong = append(wrong, fmt.Sprintf("broker %d at %s does not answer", m.ID, m.Addr()))
			try = fmt.Sprintf("start node %d again, or look at its log", m.ID)
		case err != nil:
			wrong = append(wrong, fmt.Sprintf("broker %d at %s does not answer: %s", m.ID, m.Addr(), ErrorText(err)))
			try = fmt.Sprintf("start node %d again, or look at its log", m.ID)
			if failure.Expired(err) {
				try = failure.From(err).Try
			}
		}
	}
	switch {
	case len(s.Members) == 0:
		return Result{Brokers, statusBad, "the cluster has no brokers", try}
	case len(wrong) > 0:
		down := humanize.Are(len(wrong), len(s.Members), "broker") + " unavailable"
		return Result{Brokers, statusBad, down + ": " + strings.Join(wrong, "; "), try}
	case len(s.Members) == 1:
		return Result{Brokers, statusOK, "1 broker answers", ""}
	}
	return Result{Brokers, statusOK, fmt.Sprintf("%d brokers answer", len(s.Members)), ""}
}

// checkController looks for the active controller.
func (s *Cluster) checkController() Result {
	if s.Controller < 0 {
		return Result{Controller, statusBad,
			"there is no active controller, so topics cannot be changed, and no leader can be elected", startVoters}
	}
	return Result{Controller, statusOK, fmt.Sprintf("node %d", s.Controller), ""}
}

// troubled returns the partitions that have no leader, too few replicas in sync, and any replica out of sync.
func (s *Cluster) troubled(minISR map[string]int) (offline, few, thin []kadm.PartitionDetail) {
	for _, p := range s.partitions() {
		if p.Leader < 0 {
			offline = append(offline, p)
		} else if settings.RefusesAcksAll(p, min(minISR[p.Topic], len(p.ISR)+len(s.outOfSync(p)))) {
			few = append(few, p)
		}
		if s.underReplicated(p) {
			thin = append(thin, p)
		}
	}

	return offline, few, thin
}

// checkPartitions has a check for each kind of troubled partition.
func (s *Cluster) checkPartitions(minISR map[string]int) []Result {
	all := topics.All(s.Topics)
	offline, few, thin := s.troubled(minISR)
	one := func(name, well, wrong string, list []kadm.PartitionDetail) Result {
		if len(list) == 0 {
			return Result{name, statusOK, well, ""}
		}
		detail := fmt.Sprintf("%s %s: %s", humanize.Have(len(list), len(all), "partition"), wrong, some(list))
		return Result{name, statusBad, detail, "klamm topic describe " + list[0].Topic}
	}
	list := []Result{
		one(Offline, fmt.Sprintf("none of %d", len(all)), "no leader", offline),
		one(UnderReplicated, "none", "replicas out of sync", thin),
		one(UnderMinISR, "none", "fewer replicas in sync than min.insync.replicas, so acks=all fails", few),
	}
	if len(offline) > 0 {
		list[0].Try = fmt.Sprintf("klamm explain %s:%d", offline[0].Topic, offline[0].Partition)
	}

	// A partition with all its replicas in sync accepts writes whatever the setting is.
	undecided := slices.DeleteFunc(slices.Clone(thin), func(p kadm.PartitionDetail) bool { return minISR[p.Topic] > 0 })
	switch {
	case len(all) > 0 && len(minISR) == 0:
		list[2] = Result{UnderMinISR, statusUnknown, "the brokers do not report min.insync.replicas", ""}
	case len(few) == 0 && len(undecided) > 0:
		list[2] = Result{UnderMinISR, statusUnknown, "the brokers do not report min.insync.replicas for " + some(undecided), ""}
	}

	var unread []string
	s.Topics.EachError(func(t kadm.TopicDetail) { unread = append(unread, t.Topic) })
	if len(unread) > 0 {
		slices.Sort(unread)
		detail := fmt.Sprintf("%s cannot be described: %s",
			humanize.Count(len(unread), "topic"), strings.Join(unread[:min(3, len(unread))], ", "))
		list = append(list, Result{Topics, statusBad, detail, "klamm topic describe " + unread[0]})
	}
	return list
}
