package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reassign"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/placement"
)

// alterDirsRate is the key that limits moves between the log directories of a broker.
const alterDirsRate = "replica.alter.log.dirs.io.max.bytes.per.second"

// anyDir stands for a log directory that the broker chooses.
const anyDir = "any"

// reassignTool moves partitions.
func reassignTool() tool {
	return tool{
		name: "kafka-reassign-partitions", short: "Move partitions between brokers and log directories, like kafka-reassign-partitions.sh",
		about: "This tool helps to move topic partitions between replicas.",
		example: `  klamm kafka-reassign-partitions --bootstrap-server localhost:9092 --generate --topics-to-move-json-file topics.json --broker-list 1,2,3
  klamm kafka-reassign-partitions --bootstrap-server localhost:9092 --execute --reassignment-json-file plan.json --throttle 50000000
  klamm kafka-reassign-partitions --bootstrap-server localhost:9092 --verify --reassignment-json-file plan.json`,
		options: func(f *pflag.FlagSet) {
			f.String("bootstrap-controller", "", "list, cancel: the `controllers` to connect to, host:port[,host:port].")
			clientConfig(f)
			f.Bool("verify", false, "Check whether the moves of --reassignment-json-file have ended, and remove their throttles.")
			f.Bool("generate", false, "Propose a plan for the topics of --topics-to-move-json-file.")
			f.Bool("execute", false, "Start the moves of --reassignment-json-file.")
			f.Bool("cancel", false, "Cancel the moves of --reassignment-json-file.")
			f.Bool("list", false, "List all moves.")
			f.String("reassignment-json-file", "", `A `+"`file`"+` with a plan: {"version": 1, "partitions": [{"topic": "foo", "partition": 1, "replicas": [1,2,3], "log_dirs": ["dir1","dir2","dir3"]}]}. log_dirs is optional.`)
			f.String("topics-to-move-json-file", "", `A `+"`file`"+` with topics: {"version": 1, "topics": [{"topic": "foo"}]}.`)
			f.String("broker-list", "", "generate: the comma-separated `ids` of the brokers to move to.")
			f.Bool("disable-rack-aware", false, "generate: ignore racks.")
			f.Int64("throttle", -1, "execute: most `bytes` per second between brokers.")
			f.Int64("replica-alter-log-dirs-throttle", -1, "execute: most `bytes` per second between log directories.")
			f.Int64("timeout", 10000, "execute, cancel: how many `ms` to wait for moves between log directories to start.")
			f.Bool("additional", false, "execute: allow it although other partitions are moving, or to change the throttle.")
			f.Bool("disallow-replication-factor-change", false, "execute: refuse plans with another number of replicas.")
			f.Bool("preserve-throttles", false, "verify, cancel: leave the throttles.")
		},
		prefix: "Error: ", stdout: true, run: runReassign,
	}
}

// replicaOf is a replica of a partition.
type replicaOf struct {
	topic     string
	partition int32
	broker    int32
}

// String returns topic-partition-broker, as Java does.
func (r replicaOf) String() string { return fmt.Sprintf("%s-%d-%d", r.topic, r.partition, r.broker) }

// assignment is a plan in the format of its file.
type assignment struct {
	Version    int          `json:"version"`
	Partitions []assignedTo `json:"partitions"`
}

// assignedTo says where a partition is, or will be.
type assignedTo struct {
	Topic     string   `json:"topic"`
	Partition int32    `json:"partition"`
	Replicas  []int32  `json:"replicas"`
	Dirs      []string `json:"log_dirs,omitempty"`
}

// String returns topic-partition.
func (p assignedTo) String() string { return fmt.Sprintf("%s-%d", p.Topic, p.Partition) }

// runReassign is kafka-reassign-partitions.
func runReassign(r *run) error {
	actions := []string{"generate", "execute", "verify", "cancel", "list"}
	given := r.given(actions...)
	switch {
	case len(given) != 1:
		return usagef("Command must include exactly one action: --%s", strings.Join(actions, ", --"))
	case !r.hasAny("bootstrap-server", "bootstrap-controller"):
		return usagef("Please specify either --bootstrap-server or --bootstrap-controller")
	case r.has("bootstrap-server") && r.has("bootstrap-controller"):
		return usagef("Please don't specify both --bootstrap-server and --bootstrap-controller")
	}
	does := map[string]struct {
		needs, takes []string
		run          func() error
	}{
		"generate": {[]string{"topics-to-move-json-file", "broker-list"}, []string{"disable-rack-aware"}, r.generate},
		"execute":  {[]string{"reassignment-json-file"}, []string{"additional", "throttle", "replica-alter-log-dirs-throttle", "timeout", "disallow-replication-factor-change"}, r.execute},
		"verify":   {[]string{"reassignment-json-file"}, []string{"preserve-throttles"}, r.verify},
		"cancel":   {[]string{"reassignment-json-file"}, []string{"preserve-throttles", "timeout"}, r.cancel},
		"list":     {nil, nil, r.listMoves},
	}[given[0]]
	if err := r.need(does.needs...); err != nil {
		return err
	}
	var stray error
	r.flags.Visit(func(f *pflag.Flag) {
		common := []string{given[0], "bootstrap-server", "command-config"}
		if given[0] == "cancel" || given[0] == "list" {
			common = append(common, "bootstrap-controller")
		}
		if stray == nil && !slices.Contains(slices.Concat(common, does.needs, does.takes), f.Name) {
			stray = usagef("Option \"[%s]\" can't be used with action \"[%s]\"", f.Name, given[0])
		}
	})
	if stray != nil {
		return stray
	}
	return does.run()
}

// readPlan reads a plan.
func readPlan(path string) (plan []assignedTo, err error) {
	b, err := readDocument(path, saysf("Unable to read file %s", path))
	if err != nil {
		return nil, err
	}
	var file struct {
		Version    *int `json:"version"`
		Partitions []struct {
			Topic     *string   `json:"topic"`
			Partition *int32    `json:"partition"`
			Replicas  *[]int32  `json:"replicas"`
			Dirs      *[]string `json:"log_dirs"`
		} `json:"partitions"`
	}
	if err := text.UnmarshalJSON(b, &file); err != nil {
		return nil, saysf("%s is not a plan in JSON: %s", path, err)
	}
	if file.Version != nil && *file.Version != 1 {
		return nil, saysf("Not supported version field value %d", *file.Version)
	}
	for _, p := range file.Partitions {
		for _, f := range []struct {
			missing bool
			name    string
		}{{p.Topic == nil, "topic"}, {p.Partition == nil, "partition"}, {p.Replicas == nil, "replicas"}} {
			if f.missing {
				return nil, saysf("No such field exists: `%s`", f.name)
			}
		}
		to := assignedTo{*p.Topic, *p.Partition, *p.Replicas, client.Deref(p.Dirs)}
		if p.Dirs != nil && len(to.Dirs) != len(to.Replicas) {
			return nil, saysf("Size of replicas list [%s] is different from size of log dirs list [%s] for partition %s", spaced(to.Replicas), strings.Join(to.Dirs, ", "), to)
		}
		plan = append(plan, to)
	}
	sortPlan(plan)
	return plan, nil
}

// spaced returns ids as Java prints a list.
func spaced(ids []int32) string { return strings.ReplaceAll(humanize.IDs(ids), ",", ", ") }

// sortPlan sorts by topic and partition.
func sortPlan(plan []assignedTo) {
	slices.SortStableFunc(plan, func(x, y assignedTo) int {
		return cmp.Or(strings.Compare(x.Topic, y.Topic), cmp.Compare(x.Partition, y.Partition))
	})
}

// names returns the partitions of a plan, separated by commas.
func names(plan []assignedTo) string {
	all := client.Map(plan, func(p assignedTo) string { return p.String() })
	return strings.Join(all, ",")
}

// dirs returns the log directories that a plan names.
func dirs(plan []assignedTo) (order []replicaOf, to map[replicaOf]string) {
	to = map[replicaOf]string{}
	for _, p := range plan {
		for i, dir := range p.Dirs {
			if at := (replicaOf{p.Topic, p.Partition, p.Replicas[i]}); dir != anyDir {
				order = append(order, at)
				to[at] = dir
			}
		}
	}
	return order, to
}

// listMoves prints the partitions that are moving.
func (r *run) listMoves() error {
	moving, err := r.moving()
	if err != nil {
		return err
	}
	if len(moving) == 0 {
		r.println("No partition reassignments found.")
		return nil
	}
	r.println("Current partition reassignments:")
	for _, m := range moving {
		r.printf("%s-%d: replicas: %s.", m.Topic, m.Partition, humanize.IDs(m.Replicas))
		if len(m.AddingReplicas) > 0 {
			r.printf(" adding: %s.", humanize.IDs(m.AddingReplicas))
		}
		if len(m.RemovingReplicas) > 0 {
			r.printf(" removing: %s.", humanize.IDs(m.RemovingReplicas))
		}
		r.println("")
	}
	return nil
}

// moving connects, and returns the partitions that are moving, in order.
func (r *run) moving() ([]kadm.ListPartitionReassignmentsResponse, error) {
	if err := r.seeds(); err != nil {
		return nil, err
	}
	resp, err := ask[*kmsg.ListPartitionReassignmentsResponse](r, kmsg.NewPtrListPartitionReassignmentsRequest())
	if err != nil {
		return nil, saysf("%s", caused(err))
	}
	list, err := reassign.Listed(resp)
	if err != nil {
		return nil, saysf("%s", caused(err))
	}
	return list.Sorted(), nil
}

// isMoving reports whether a partition is moving.
func isMoving(moving []kadm.ListPartitionReassignmentsResponse, p assignedTo) bool {
	return slices.ContainsFunc(moving, func(m kadm.ListPartitionReassignmentsResponse) bool {
		return m.Topic == p.Topic && m.Partition == p.Partition
	})
}

// current returns where the partitions of a plan are, with their log directories.
func (r *run) current(plan []assignedTo) (now []assignedTo, err error) {
	topics, err := r.describe(plan)
	if err != nil {
		return nil, err
	}
	places, err := r.places()
	if err != nil {
		return nil, err
	}
	for _, p := range plan {
		d, ok := topics[p.Topic].Partitions[p.Partition]
		if !ok {
			return nil, saysf("org.apache.kafka.common.errors.UnknownTopicOrPartitionException: Unable to find partition: %s", p)
		}
		to := assignedTo{p.Topic, p.Partition, d.Replicas, nil}
		for _, id := range d.Replicas {
			to.Dirs = append(to.Dirs, cmp.Or(places.at(replicaOf{p.Topic, p.Partition, id}).dir, anyDir))
		}
		now = append(now, to)
	}
	return now, nil
}

// describe describes the topics of a plan. It fails if one does not exist.
func (r *run) describe(plan []assignedTo) (kadm.TopicDetails, error) {
	topics := topicsOf(plan)
	found, err := r.cl.Admin.ListTopicsWithInternal(r.ctx, topics...)
	if err != nil {
		return nil, err
	}
	for _, name := range topics {
		if d, ok := found[name]; !ok || errors.Is(d.Err, kerr.UnknownTopicOrPartition) {
			return nil, saysf("org.apache.kafka.common.errors.UnknownTopicOrPartitionException: Topic %s not found.", name)
		} else if d.Err != nil {
			return nil, saysf("%s", caused(d.Err))
		}
	}
	return found, nil
}

// place is the log directory of a replica, and the one to which it is moving.
type place struct{ dir, future string }

// places are the log directories of all brokers.
type places kadm.DescribedAllLogDirs

// places asks all brokers for their log directories.
func (r *run) places() (places, error) {
	all, err := r.cl.Admin.DescribeAllLogDirs(r.ctx, nil)
	if err != nil && len(all) == 0 {
		return nil, saysf("%s", caused(err))
	}
	return places(all), nil
}

// at returns the place of a replica.
func (p places) at(r replicaOf) (at place) {
	for _, d := range p[r.broker] {
		if found, ok := d.Topics.Lookup(r.topic, r.partition); ok {
			if found.IsFuture {
				at.future = d.Dir
			} else {
				at.dir = d.Dir
			}
		}
	}
	return at
}

// verify prints which moves of a plan have ended, and removes throttles if all have.
func (r *run) verify() error {
	plan, err := readPlan(r.text("reassignment-json-file"))
	if err != nil {
		return err
	}
	moving, err := r.moving()
	if err != nil {
		return err
	}
	topics, err := r.placed(plan, moving)
	if err != nil {
		return saysf("%s", caused(err))
	}
	r.println("Status of partition reassignment:")
	for _, p := range plan {
		now := topics[p.Topic].Partitions[p.Partition].Replicas
		switch {
		case isMoving(moving, p):
			r.printf("Reassignment of partition %s is still in progress.\n", p)
		case slices.Equal(now, p.Replicas):
			r.printf("Reassignment of partition %s is completed.\n", p)
		default:
			r.printf("There is no active reassignment of partition %s, but replica set is %s rather than %s.\n", p, humanize.IDs(now), humanize.IDs(p.Replicas))
		}
	}
	ongoing, err := r.verifyDirs(plan)
	if err != nil || ongoing || len(moving) > 0 || r.has("preserve-throttles") {
		return err
	}
	return r.clearThrottles(plan)
}

// placed returns the topics as they are after the moves that have ended. Any broker may answer, and the one that does can
// learn of the last move a moment later than the one that said that it has ended.
func (r *run) placed(plan []assignedTo, moving []kadm.ListPartitionReassignmentsResponse) (topics kadm.TopicDetails, err error) {
	for range 5 {
		topics, err = r.cl.Admin.ListTopicsWithInternal(r.ctx)
		if err != nil || !slices.ContainsFunc(plan, func(p assignedTo) bool {
			return !isMoving(moving, p) && !slices.Equal(topics[p.Topic].Partitions[p.Partition].Replicas, p.Replicas)
		}) {
			break
		}
		client.Sleep(r.ctx, 100*time.Millisecond)
	}
	return topics, err
}

// verifyDirs prints which replicas have reached the log directories of a plan, and reports whether some are on their way.
func (r *run) verifyDirs(plan []assignedTo) (ongoing bool, err error) {
	order, to := dirs(plan)
	if len(order) == 0 {
		r.println("")
		return false, nil
	}
	places, err := r.places()
	if err != nil {
		return false, err
	}
	for _, at := range order {
		now, target := places.at(at), to[at]
		partition := fmt.Sprintf("%s-%d", at.topic, at.partition)
		switch {
		case now.dir == "":
			r.printf("Partition %s is not found in any live log dir on broker %d. There is likely an offline log directory on the broker.\n", partition, at.broker)
		case now.future == target:
			ongoing = true
			r.printf("Reassignment of replica %s is still in progress.\n", at)
		case now.future != "":
			ongoing = true
			r.printf("Partition %s on broker %d is being moved to log dir %s instead of %s.\n", partition, at.broker, now.future, target)
		case now.dir == target:
			r.printf("Reassignment of replica %s completed successfully.\n", at)
		default:
			r.printf("Partition %s on broker %d is not being moved from log dir %s to %s.\n", partition, at.broker, now.dir, target)
		}
	}
	return ongoing, nil
}

// clearThrottles removes the throttles of all brokers and of a plan's topics.
func (r *run) clearThrottles(plan []assignedTo) error {
	cluster, err := client.Checked(ask[*kmsg.DescribeClusterResponse](r, r.describeCluster()))
	if err != nil {
		return saysf("%s", caused(err))
	}
	ids := client.Map(cluster.Brokers, func(b kmsg.DescribeClusterResponseBroker) int32 { return b.NodeID })
	slices.Sort(ids)
	topics := topicsOf(plan)
	for _, p := range plan {
		for _, id := range p.Replicas {
			if !slices.Contains(ids, id) {
				ids = append(ids, id)
			}
		}
	}
	none := func(keys ...string) (all []settings.Change) {
		for _, k := range keys {
			all = append(all, settings.Change{Key: k, Op: kmsg.IncrementalAlterConfigOpDelete})
		}
		return all
	}
	r.printf("Clearing broker-level throttles on broker%s %s\n", humanize.Pick(len(ids), "", "s"), humanize.IDs(ids))
	if err := r.alter(kmsg.ConfigResourceTypeBroker, humanize.IDTexts(ids), none(reassign.LeaderRate, reassign.FollowerRate, alterDirsRate)); err != nil {
		return err
	}
	r.printf("Clearing topic-level throttles on topic%s %s\n", humanize.Pick(len(topics), "", "s"), strings.Join(topics, ","))
	return r.alter(kmsg.ConfigResourceTypeTopic, topics, none(reassign.LeaderReplicas, reassign.FollowerReplicas))
}

// alter changes configuration, and returns the first error.
func (r *run) alter(kind kmsg.ConfigResourceType, names []string, changes []settings.Change) error {
	if len(names) == 0 {
		return nil
	}
	if r.has("bootstrap-controller") {
		resp, err := ask[*kmsg.IncrementalAlterConfigsResponse](r, settings.Request(kind, names, changes, false))
		if err != nil {
			return saysf("%s", caused(err))
		}
		for _, o := range resp.Resources {
			if err := kerr.ErrorForCode(o.ErrorCode); err != nil {
				return saysf("%s", caused(failure.WithMessage(err, client.Deref(o.ErrorMessage))))
			}
		}
		return nil
	}
	for _, o := range settings.Alter(r.ctx, r.cl, kind, names, changes, false) {
		if o.Err != nil {
			return saysf("%s", caused(failure.WithMessage(o.Err, o.Message)))
		}
	}
	return nil
}

// generate prints the current assignment of some topics, and a better one.
func (r *run) generate() error {
	path := r.text("topics-to-move-json-file")
	b, err := readDocument(path, saysf("Unable to read file %s", path))
	if err != nil {
		return err
	}
	var file struct {
		Version *int `json:"version"`
		Topics  []struct {
			Topic string `json:"topic"`
		} `json:"topics"`
	}
	if err := text.UnmarshalJSON(b, &file); err != nil {
		return saysf("%s is not a list of topics in JSON: %s", path, err)
	}
	if file.Version != nil && *file.Version != 1 {
		return saysf("Not supported version field value %d", *file.Version)
	}
	var ids []int32
	for text := range strings.SplitSeq(r.text("broker-list"), ",") {
		id, err := strconv.ParseInt(text, 10, 32)
		if err != nil {
			return saysf("For input string: \"%s\"", text)
		}
		if slices.Contains(ids, int32(id)) {
			return saysf("Broker list contains duplicate entries: [%d]", id)
		}
		ids = append(ids, int32(id))
	}
	var plan []assignedTo
	for _, t := range file.Topics {
		if slices.ContainsFunc(plan, func(p assignedTo) bool { return p.Topic == t.Topic }) {
			return saysf("List of topics to reassign contains duplicate entries: [%s]", t.Topic)
		}
		plan = append(plan, assignedTo{Topic: t.Topic})
	}
	if err := r.admin(); err != nil {
		return err
	}
	found, err := r.describe(plan)
	if err != nil {
		return err
	}
	plan = plan[:0]
	for _, p := range topics.All(found) {
		plan = append(plan, assignedTo{Topic: p.Topic, Partition: p.Partition, Replicas: p.Replicas})
	}
	now, err := r.current(plan)
	if err != nil {
		return err
	}
	proposed, err := r.propose(now, ids)
	if err != nil {
		return err
	}
	r.println("Current partition replica assignment")
	r.printPlan(now)
	r.println("\nProposed partition reassignment configuration")
	r.printPlan(proposed)
	return nil
}

// printPlan prints a plan as a line of JSON.
func (r *run) printPlan(plan []assignedTo) { _ = app.Encoder(r.out).Encode(assignment{1, plan}) }

// propose returns an even assignment of partitions to some brokers, with as few moves as possible.
func (r *run) propose(now []assignedTo, ids []int32) (proposed []assignedTo, err error) {
	known, err := r.cl.Admin.ListBrokers(r.ctx)
	if err != nil {
		return nil, saysf("%s", caused(err))
	}
	var brokers []placement.Broker
	open := 0
	for _, b := range known {
		rack := ""
		if !r.has("disable-rack-aware") {
			rack = client.Deref(b.Rack)
		}
		closed := !slices.Contains(ids, b.NodeID)
		if !closed {
			open++
		}
		brokers = append(brokers, placement.Broker{ID: b.NodeID, Rack: rack, Draining: closed})
	}
	var parts []placement.Partition
	for _, p := range now {
		if len(p.Replicas) > open {
			return nil, saysf("The target replication factor of %d cannot be reached because only %d broker(s) are registered or some brokers have all their log directories cordoned.", len(p.Replicas), open)
		}
		parts = append(parts, placement.Partition{Topic: p.Topic, ID: p.Partition, Replicas: p.Replicas})
	}
	plan := placement.New(brokers, parts)
	for _, b := range brokers {
		if b.Draining {
			plan.Empty(b.ID, func(placement.Partition) bool { return true })
		}
	}
	plan.Rebalance(0) // by counts alone, as Kafka's tool does
	moved := map[string][]int32{}
	for _, m := range plan.Moves() {
		moved[fmt.Sprintf("%s-%d", m.Topic, m.ID)] = m.To
	}
	for _, p := range now {
		if to, ok := moved[p.String()]; ok {
			p.Replicas = to
		}
		p.Dirs = slices.Repeat([]string{anyDir}, len(p.Replicas))
		proposed = append(proposed, p)
	}
	return proposed, nil
}

// checkPlan refuses a plan that cannot be executed.
func checkPlan(plan []assignedTo) error {
	if len(plan) == 0 {
		return saysf("Partition reassignment list cannot be empty")
	}
	for i, p := range plan {
		if len(p.Replicas) == 0 {
			return saysf("Partition replica list cannot be empty")
		}
		if i > 0 && plan[i-1].String() == p.String() {
			return saysf("Partition reassignment contains duplicate topic partitions: %s", p)
		}
	}
	for _, p := range plan {
		for i, id := range p.Replicas {
			if slices.Contains(p.Replicas[:i], id) {
				return saysf("Partition replica lists may not contain duplicate entries: %s contains multiple entries for %d", p, id)
			}
		}
	}
	return nil
}

// execute starts the moves of a plan.
func (r *run) execute() error {
	plan, err := readPlan(r.text("reassignment-json-file"))
	if err != nil {
		return err
	}
	if err := checkPlan(plan); err != nil {
		return err
	}
	moving, err := r.moving()
	if err != nil {
		return err
	}
	if len(moving) > 0 && !r.has("additional") {
		r.println("Cannot execute because there is an existing partition assignment.  Use --additional to override this and create a new partition assignment in addition to the existing one. " +
			"The --additional flag can also be used to change the throttle by resubmitting the current reassignment.")
		return app.Said(app.ExitFailed)
	}
	brokers, err := r.cl.Admin.ListBrokers(r.ctx)
	if err != nil {
		return saysf("%s", caused(err))
	}
	for _, p := range plan {
		for _, id := range p.Replicas {
			if !slices.Contains(brokers.NodeIDs(), id) {
				return saysf("Unknown broker id %d", id)
			}
		}
	}
	now, err := r.current(plan)
	if err != nil {
		return err
	}
	r.println("Current partition replica assignment\n")
	r.printPlan(now)
	r.println("\nSave this to use as the --reassignment-json-file option during rollback")
	if err := r.throttleMoves(now, plan); err != nil {
		return err
	}
	if err := r.start(plan); err != nil {
		return err
	}
	r.printf("Successfully started partition reassignment%s for %s\n", humanize.Pick(len(plan), "", "s"), names(plan))
	return r.moveDirs(dirs(plan))
}

// throttleMoves limits the moves of a plan as the command line says.
func (r *run) throttleMoves(now, plan []assignedTo) error {
	if !r.hasAny("throttle", "replica-alter-log-dirs-throttle") {
		return nil
	}
	r.println("Warning: You must run --verify periodically, until the reassignment completes, to ensure the throttle is removed.")
	if r.has("throttle") {
		var moves []placement.Move
		for i, p := range plan {
			moves = append(moves, placement.Move{Topic: p.Topic, ID: p.Partition, From: now[i].Replicas, To: p.Replicas})
		}
		if err := reassign.Throttle(r.ctx, r.cl, moves, r.number("throttle")); err != nil {
			return err
		}
		r.printf("The inter-broker throttle limit was set to %d B/s\n", r.number("throttle"))
	}
	if r.has("replica-alter-log-dirs-throttle") {
		rate := r.text("replica-alter-log-dirs-throttle")
		order, _ := dirs(plan)
		var ids []string
		for _, at := range order {
			if id := fmt.Sprint(at.broker); !slices.Contains(ids, id) {
				ids = append(ids, id)
			}
		}
		if err := r.alter(kmsg.ConfigResourceTypeBroker, ids, []settings.Change{{Key: alterDirsRate, Value: &rate}}); err != nil {
			return err
		}
		r.printf("The replica-alter-dir throttle limit was set to %s B/s\n", rate)
	}
	return nil
}

// start starts to move partitions between brokers.
func (r *run) start(plan []assignedTo) error {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.AllowReplicationFactorChange = !r.has("disallow-replication-factor-change")
	for i, p := range plan {
		if i == 0 || plan[i-1].Topic != p.Topic {
			t := kmsg.NewAlterPartitionAssignmentsRequestTopic()
			t.Topic = p.Topic
			req.Topics = append(req.Topics, t)
		}
		t := &req.Topics[len(req.Topics)-1]
		to := kmsg.NewAlterPartitionAssignmentsRequestTopicPartition()
		to.Partition, to.Replicas = p.Partition, p.Replicas
		t.Partitions = append(t.Partitions, to)
	}
	resp, err := client.Checked(ask[*kmsg.AlterPartitionAssignmentsResponse](r, req))
	if err != nil {
		return saysf("%s", caused(err))
	}
	var failed []string
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				failed = append(failed, fmt.Sprintf("%s-%d: %s", t.Topic, p.Partition, message(failure.WithMessage(err, client.Deref(p.ErrorMessage)))))
			}
		}
	}
	if len(failed) == 0 {
		return nil
	}
	r.println("Error reassigning partition(s):\n" + strings.Join(failed, "\n"))
	return app.Said(app.ExitFailed)
}

// moveDirs starts to move replicas between log directories. A broker takes a moment until it has a replica that was just
// assigned to it, so it is asked again until --timeout.
func (r *run) moveDirs(order []replicaOf, to map[replicaOf]string) error {
	ctx, cancel := context.WithTimeout(r.ctx, time.Duration(r.number("timeout"))*time.Millisecond)
	defer cancel()
	for _, at := range order {
		for {
			var req kadm.AlterReplicaLogDirsReq
			set := kadm.TopicsSet{}
			set.Add(at.topic, at.partition)
			req.Add(to[at], set)
			res, err := r.cl.Admin.AlterBrokerReplicaLogDirs(r.ctx, at.broker, req)
			if err == nil {
				err = res[at.topic][at.partition].Err
			}
			if err == nil {
				r.printf("Successfully started moving log directory to %s for replica %s-%d with broker %d \n", to[at], at.topic, at.partition, at.broker)
				break
			}
			if !errors.Is(err, kerr.ReplicaNotAvailable) || !client.Sleep(ctx, 100*time.Millisecond) {
				return saysf("Failed to alter dir for %s", at)
			}
		}
	}
	return nil
}

// cancel cancels the moves of a plan, between brokers and between log directories.
func (r *run) cancel() error {
	plan, err := readPlan(r.text("reassignment-json-file"))
	if err != nil {
		return err
	}
	moving, err := r.moving()
	if err != nil {
		return err
	}
	active := slices.DeleteFunc(slices.Clone(plan), func(p assignedTo) bool { return !isMoving(moving, p) })
	if len(active) == 0 {
		r.println("None of the specified partition reassignments are active.")
	} else {
		stop := slices.Clone(active)
		for i := range stop {
			stop[i].Replicas = nil
		}
		if err := r.start(stop); err != nil {
			return err
		}
		r.printf("Successfully cancelled partition reassignment%s for: %s\n", humanize.Pick(len(active), "", "s"), names(active))
	}
	order, _ := dirs(plan)
	back := map[replicaOf]string{}
	if len(order) > 0 {
		if r.has("bootstrap-controller") {
			return saysf("Only brokers can cancel moves between log directories; use --bootstrap-server")
		}
		places, err := r.places()
		if err != nil {
			return err
		}
		order = slices.DeleteFunc(order, func(at replicaOf) bool {
			now := places.at(at)
			back[at] = now.dir // moving a replica to where it is cancels its move
			return now.future == ""
		})
	}
	if len(order) == 0 {
		r.printf("None of the specified partition moves are active.")
	} else if err := r.moveDirs(order, back); err != nil {
		return err
	}
	if r.has("preserve-throttles") {
		return nil
	}
	return r.clearThrottles(plan)
}

// topicsOf returns the topics of a plan in its order.
func topicsOf(plan []assignedTo) []string {
	return slices.Compact(client.Map(plan, func(p assignedTo) string { return p.Topic }))
}
