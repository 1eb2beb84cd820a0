package health

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/protocol/delay"
)

// workersProtocolType is the protocol type of Connect's groups, with Klamm's workers and with Java's.
const workersProtocolType = "connect"

// serviceGroups is what the groups with members say about the services. It shows which should have reports.
type serviceGroups struct {
	missing   error // why some groups could not be listed or described
	listed    []groups.Summary
	workers   []workerGroup
	sql       bool
	scheduler bool
	mirror    bool
}

// workerGroup is a group of Connect workers. Klamm's workers publish the exported fields in their metadata and their assignment,
// which are empty during a rebalance.
type workerGroup struct {
	Topics struct{ Config string }
	Slots  []workerSlot
}

// workerSlot says where a connector or a task runs.
type workerSlot struct {
	Job   workerJob
	Owner string // "" while it waits for a worker that has left
}

type workerJob struct {
	Connector string
	Task      int // -1 for the connector itself
}

func findServiceGroups(ctx context.Context, cl *client.Client) (found serviceGroups) {
	ctx, cancel := context.WithTimeout(ctx, BrokerTimeout)
	defer cancel()

	rows, some, err := groups.List(ctx, cl)
	found.missing = cmp.Or(err, some)
	found.listed = rows

	var names []string
	for _, g := range rows {
		switch {
		case g.State == "Empty" || g.State == "Dead":
		case g.ProtocolType == workersProtocolType && !strings.Contains(g.Group, reports.JavaWorkersMark):
			names = append(names, g.Group)
		case g.ProtocolType == delay.ProtocolType:
			found.scheduler = true
		case g.ProtocolType == mirrors.ServiceGroup:
			found.mirror = true
		case g.Query != "":
			found.sql = true
		}
	}
	if len(names) == 0 {
		return found
	}

	// Package kadm would parse the members' bytes in Java's format.
	request := kmsg.NewPtrDescribeGroupsRequest()
	request.Groups = names
	response, err := request.RequestWith(ctx, cl)
	if err != nil {
		found.missing = err
		return found
	}

	for _, g := range response.Groups {
		found.workers = append(found.workers, newWorkerGroup(g.Members))
	}

	return found
}

func newWorkerGroup(members []kmsg.DescribeGroupsResponseGroupMember) (g workerGroup) {
	// Java's workers have a binary format, and leave the fields as they are.
	for _, m := range members {
		_ = json.Unmarshal(m.ProtocolMetadata, &g)
		_ = json.Unmarshal(m.MemberAssignment, &g)
	}

	return g
}

// lagOf returns how many records wait for the jobs that are not paused, by the offsets that their groups have committed. Unlike
// a task's own count, that stays right while the task hangs.
func (f serviceGroups) lagOf(ctx context.Context, cl *client.Client, jobs []reports.Job) (lag int64) {
	owned := map[string]bool{}
	for _, job := range jobs {
		for _, name := range job.Groups {
			owned[name] = job.State != reports.Paused
		}
	}

	// Only groups from the list are named, because brokers log each refusal.
	var names []string
	for _, g := range f.listed {
		if owned[g.Group] {
			names = append(names, g.Group)
		}
	}
	if len(names) == 0 {
		return 0
	}

	ctx, cancel := context.WithTimeout(ctx, BrokerTimeout)
	defer cancel()

	described, _ := groups.Describe(ctx, cl, names, groups.WithOffsets) // the check of stuck groups says which lag is unknown
	for _, g := range described {
		lag += g.Lag
	}
	return lag
}

// mayKeep reports whether some workers may have their connectors in a topic.
func (f serviceGroups) mayKeep(topic string) bool {
	keeps := func(g workerGroup) bool { return g.Topics.Config == topic || g.Topics.Config == "" }
	return f.missing != nil || slices.ContainsFunc(f.workers, keeps)
}

// services returns the names of Klamm's services that have members, and so should have reports.
func (f serviceGroups) services() (names []string) {
	if slices.ContainsFunc(f.workers, func(g workerGroup) bool { return len(g.Slots) > 0 }) {
		names = append(names, "connect")
	}
	if f.sql {
		names = append(names, "sql")
	}
	if f.scheduler {
		names = append(names, "scheduler")
	}
	if f.mirror {
		names = append(names, "mirror")
	}

	return names
}

// hasOtherWorkers reports whether a group has workers that are not meant to report: Java's, or Klamm's without
// connectors. That they have joined it is all there is to know.
func (f serviceGroups) hasOtherWorkers() bool {
	return slices.ContainsFunc(f.workers, func(g workerGroup) bool { return len(g.Slots) == 0 })
}
