package kafka

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
)

// shareGroupsTool lists, describes, deletes and moves share groups.
func shareGroupsTool() tool {
	return tool{
		name: "kafka-share-groups", short: "Manage share groups and their offsets, like kafka-share-groups.sh",
		about: "This tool helps to list, describe, reset and delete share groups.",
		example: `  klamm kafka-share-groups --bootstrap-server localhost:9092 --list
  klamm kafka-share-groups --bootstrap-server localhost:9092 --describe --group resize
  klamm kafka-share-groups --bootstrap-server localhost:9092 --group resize --topic images --reset-offsets --to-earliest --dry-run`,
		options: func(f *pflag.FlagSet) {
			groupOptions(f)
			f.StringArray("group", nil, "The share `group`. Can be repeated.")
			f.Bool("all-groups", false, "All share groups.")
			f.StringArray("topic", nil, "The `topic` whose offsets are reset or deleted. Can be repeated; topic:0,1,2 selects partitions to reset.")
			f.Bool("list", false, "List share groups.")
			f.Bool("describe", false, "Describe share groups.")
			f.Bool("delete", false, "Delete share groups.")
			f.Bool("reset-offsets", false, "Reset the offsets of a share group without members. Combine it with --all-topics or --topic, with the place to go to, and with --dry-run or --execute.")
			f.Bool("delete-offsets", false, "Delete a share group's offsets of topics.")
			f.Bool("dry-run", false, "Show which offsets --reset-offsets would set.")
		},
		run: runShareGroups,
	}
}

// shareWays are the options that say where --reset-offsets goes.
var shareWays = []string{"from-file", "to-current", "to-datetime", "to-earliest", "to-latest", "to-offset"}

// runShareGroups is kafka-share-groups. As in Java's tool, errors of the brokers go to standard output and do not change the
// exit code.
func runShareGroups(r *run) error {
	if err := r.checkShareGroups(); err != nil {
		return err
	}
	g := groupsRun{r}
	err := r.admin(kgo.RetryTimeout(time.Duration(r.number("timeout")) * time.Millisecond))
	names := r.all("group")
	if err == nil && r.has("all-groups") {
		names, err = g.shareGroups(nil)
	}
	slices.Sort(names)
	names = slices.Compact(names)
	switch {
	case err != nil:
	case r.has("list"):
		err = g.listShares()
	case r.has("describe"):
		err = g.describeShares(names)
	case r.has("delete"):
		err = g.deleteShares(names)
	case r.has("delete-offsets"):
		g.forgetShares(names[0])
	default:
		err = g.resetShare(names[0])
	}
	var said complaint
	if err == nil || errors.As(err, &said) && (said.options || said.plain) {
		return err
	}
	r.groupError("Executing share group command failed due to " + caused(err))
	return nil
}

// checkShareGroups rejects the command lines that Java's tool rejects.
func (r *run) checkShareGroups() error {
	for _, o := range []struct{ name, with string }{{"members", "describe"}, {"offsets", "describe"}, {"verbose", "describe"}, {"state", "describe list"}} {
		if r.has(o.name) && !r.hasAny(strings.Fields(o.with)...) {
			return usagef("Option(s) [%s] are unavailable given other options on the command line", o.name)
		}
	}
	ways := r.given(shareWays...)
	switch {
	case !r.has("bootstrap-server"):
		return r.need("bootstrap-server")
	case r.has("describe") && !r.hasAny("group", "all-groups"):
		return usagef("Option [describe] takes one of these options: [all-groups], [group]")
	case r.has("describe") && len(r.given("members", "offsets", "state")) > 1:
		return usagef("Option [describe] takes at most one of these options: [members], [offsets], [state]")
	case r.has("describe") && r.has("state") && r.text("state") != "all":
		return usagef("Option [describe] does not take a value for [state]")
	case r.has("delete") && !r.hasAny("group", "all-groups"):
		return usagef("Option [delete] takes the options [group] or [all-groups]")
	case r.has("delete") && r.has("group") && r.has("all-groups"):
		return usagef("Option [delete] takes either [group] or [all-groups], not both.")
	case r.has("delete") && r.has("topic"):
		return usagef("Option [delete] does not take the option: [topic]")
	case r.has("delete-offsets") && !(r.has("group") && r.has("topic")):
		return usagef("Option [delete-offsets] takes the following options: [group], [topic]")
	case r.has("reset-offsets") && r.has("dry-run") && r.has("execute"):
		return usagef("Option [reset-offsets] only accepts one of [execute] and [dry-run]")
	case r.has("reset-offsets") && !r.hasAny("dry-run", "execute"):
		return usagef("Option [reset-offsets] takes the option: [execute] or [dry-run]")
	case r.has("reset-offsets") && !r.has("group"):
		return usagef("Option [reset-offsets] takes the option: [group]")
	case r.has("reset-offsets") && !r.hasAny("topic", "all-topics", "from-file"):
		return usagef("Option [reset-offsets] takes one of these options: [all-topics], [topic]")
	case r.has("reset-offsets") && len(ways) == 0:
		return usagef("Option [reset-offsets] takes one of these options: [%s]", strings.Join(shareWays, "], ["))
	case len(ways) > 1:
		return r.not(ways[0], ways[1])
	}
	if err := cmp.Or(r.not("group", "all-groups", "list"), r.not("topic", "list", "describe")); err != nil {
		return err
	}
	if len(r.given("list", "describe", "delete", "reset-offsets", "delete-offsets")) != 1 {
		return usagef("Command must include exactly one action: --list, --describe, --delete, --reset-offsets, --delete-offsets.")
	}
	return nil
}

// shareGroups returns the names of the share groups in some states, or in all.
func (g groupsRun) shareGroups(states []string) ([]string, error) {
	rows, some, err := groups.List(g.ctx, g.cl)
	var names []string
	for _, r := range rows {
		if r.Type == "share" && groups.Matches(states, r.State) {
			names = append(names, r.Group)
		}
	}
	return names, cmp.Or(err, some)
}

// listShares is --list.
func (g groupsRun) listShares() error {
	states, err := g.chosen("state", "state", "Stable", "Dead", "Empty")
	if err != nil {
		return err
	}
	names, err := g.shareGroups(states)
	if err != nil {
		return err
	}
	if !g.has("state") {
		for _, name := range names {
			g.println(name)
		}
		return nil
	}
	described, _ := g.cl.Admin.DescribeShareGroups(g.ctx, names...)
	rows := [][]string{{"GROUP", "STATE"}}
	for _, name := range names {
		rows = append(rows, []string{name, cmp.Or(described[name].GroupState, "Unknown")})
	}
	g.println(table([]int{15, 0}, rows))
	return nil
}

// describeShares is --describe.
func (g groupsRun) describeShares(names []string) error {
	if len(names) == 0 {
		return nil
	}
	described, err := g.cl.Admin.DescribeShareGroups(g.ctx, slices.Clone(names)...)
	if err = cmp.Or(err, described.Error()); err != nil {
		if errors.Is(err, kerr.GroupIDNotFound) {
			missing := slices.IndexFunc(names, func(name string) bool { return described[name].Err != nil })
			return saysf("org.apache.kafka.common.errors.GroupIdNotFoundException: Share group %s not found.", names[max(missing, 0)])
		}
		return err
	}
	var offsets kadm.DescribedShareGroupsOffsets
	if !g.hasAny("members", "state") {
		if offsets, err = g.cl.Admin.DescribeShareGroupOffsets(g.ctx, slices.Clone(names)...); err != nil {
			return err
		}
	}
	for _, name := range names {
		d := described[name]
		if g.hasAny("members", "state") && d.GroupState == "Empty" {
			fmt.Fprintf(g.err, "\nShare group '%s' has no active members.\n", name)
		}
		switch {
		case g.has("members") && len(d.Members) > 0:
			g.printShareMembers(d)
		case g.has("members"):
		case g.has("state"):
			verbose := g.has("verbose")
			g.printf("\n%s\n", table([]int{15, 25, 15, column(12, verbose), column(17, verbose), 0}, [][]string{
				{"GROUP", "COORDINATOR (ID)", "STATE", "GROUP-EPOCH", "ASSIGNMENT-EPOCH", "#MEMBERS"},
				{name, fmt.Sprintf("%s:%d  (%d)", d.Coordinator.Host, d.Coordinator.Port, d.Coordinator.NodeID), d.GroupState, fmt.Sprint(d.GroupEpoch), fmt.Sprint(d.AssignmentEpoch), fmt.Sprint(len(d.Members))},
			}))
		default:
			g.printShareOffsets(name, offsets[name].Offsets)
		}
	}
	return nil
}

func (g groupsRun) printShareMembers(d kadm.DescribedShareGroup) {
	rows := [][]string{{"GROUP", "CONSUMER-ID", "HOST", "CLIENT-ID", "#PARTITIONS", "MEMBER-EPOCH", "ASSIGNMENT"}}
	for _, m := range d.Members {
		n := 0
		var assigned []string
		for _, t := range m.Assignment.Sorted() {
			n += len(t.Partitions)
			assigned = append(assigned, t.Topic+":"+humanize.IDs(t.Partitions))
		}
		rows = append(rows, []string{d.GroupID, m.MemberID, m.ClientHost, m.ClientID, fmt.Sprint(n), fmt.Sprint(m.MemberEpoch), strings.Join(assigned, ";")})
	}
	g.printf("\n%s\n", table([]int{15, 15, 15, 15, 12, column(13, g.has("verbose")), 0}, rows))
}

func (g groupsRun) printShareOffsets(name string, offsets kadm.ShareOffsets) {
	if len(offsets) == 0 {
		g.printf("\nShare group '%s' has no offset information.\n", name)
		return
	}
	known := func(n int64) string {
		if n < 0 {
			return "-"
		}
		return fmt.Sprint(n)
	}
	rows := [][]string{{"GROUP", "TOPIC", "PARTITION", "LEADER-EPOCH", "START-OFFSET", "LAG"}}
	for _, topic := range slices.Sorted(maps.Keys(offsets)) {
		for _, p := range slices.Sorted(maps.Keys(offsets[topic])) {
			o := offsets[topic][p]
			epoch := fmt.Sprint(o.LeaderEpoch)
			if o.StartOffset < 0 {
				epoch = "-"
			}
			rows = append(rows, []string{name, topic, fmt.Sprint(p), epoch, known(o.StartOffset), known(o.Lag)})
		}
	}
	g.printf("\n%s\n", table([]int{15, 15, 10, column(13, g.has("verbose")), 13, 0}, rows))
}

// deleteShares is --delete.
func (g groupsRun) deleteShares(names []string) error {
	known, err := g.shareGroups(nil)
	if err != nil {
		return err
	}
	var failed, doomed []string
	described := kadm.DescribedShareGroups{}
	if len(known) > 0 {
		described, _ = g.cl.Admin.DescribeShareGroups(g.ctx, slices.Clone(known)...)
	}
	for _, name := range names {
		switch {
		case !slices.Contains(known, name):
			failed = append(failed, undeleted(name, "java.lang.IllegalArgumentException: Group '"+name+"' is not a share group."))
		case len(described[name].Members) > 0:
			failed = append(failed, undeleted(name, "org.apache.kafka.common.errors.GroupNotEmptyException: Share group '"+name+"' is not EMPTY."))
		default:
			doomed = append(doomed, name)
		}
	}
	var res kadm.DeleteGroupResponses
	if len(doomed) > 0 {
		res, err = g.cl.Admin.DeleteGroups(g.ctx, slices.Clone(doomed)...)
	}
	g.deleted("share", doomed, res, cmp.Or(err, error(kerr.CoordinatorNotAvailable)), failed)
	return nil
}

// forgetShares is --delete-offsets.
func (g groupsRun) forgetShares(name string) {
	topics := g.all("topic")
	slices.Sort(topics)
	topics = slices.Compact(topics)
	q := kmsg.NewPtrDeleteShareGroupOffsetsRequest()
	q.GroupID = name
	for _, t := range topics {
		q.Topics = append(q.Topics, kmsg.DeleteShareGroupOffsetsRequestTopic{Topic: t})
	}
	of := map[string]error{}
	res, err := client.Checked(q.RequestWith(g.ctx, g.cl))
	for _, t := range client.Deref(res).Topics {
		of[t.Topic] = failure.OfCode(t.ErrorCode, t.ErrorMessage)
	}
	if err != nil {
		g.groupError(message(err))
	}
	rows := [][]string{{"TOPIC", "STATUS"}}
	for _, t := range topics {
		status := "Successful"
		if terr := cmp.Or(err, of[t]); terr != nil {
			status = "Error: " + message(terr)
		}
		rows = append(rows, []string{t, status})
	}
	g.printf("\n%s\n", table([]int{15, 0}, rows))
}

// resetShare is --reset-offsets.
func (g groupsRun) resetShare(name string) error {
	described, err := g.cl.Admin.DescribeShareGroups(g.ctx, name)
	if err != nil {
		return err
	}
	if len(described[name].Members) > 0 {
		return plainf("Share group '%s' is not empty.", name)
	}
	moves, err := g.shareMoves(name)
	if err != nil {
		return err
	}
	if g.has("execute") && len(moves) > 0 {
		offsets := kadm.Offsets{}
		for _, m := range moves {
			offsets.AddOffset(m.Topic, m.Partition, m.To, -1)
		}
		res, err := g.cl.Admin.AlterShareGroupOffsets(g.ctx, name, offsets)
		if err := cmp.Or(err, res.Error()); err != nil {
			return err
		}
	}
	g.printMoves(moves)
	return nil
}

// shareMoves works out the new start offsets of a share group.
func (g groupsRun) shareMoves(name string) ([]groups.Move, error) {
	if g.has("from-file") {
		file, err := g.resetFile([]string{name})
		if err != nil {
			return nil, err
		}
		if file[name] == nil {
			return nil, saysf("No reset plan for group %s found", name)
		}
		return groups.Route(g.ctx, g.cl, name, nil, groups.Target{Offsets: file[name]})
	}
	scope, err := g.partitions()
	if err != nil {
		return nil, err
	}
	if err := g.mustExist(scope); err != nil {
		return nil, err
	}
	var current kadm.DescribedShareGroupsOffsets
	if g.hasAny("all-topics", "to-current") {
		if current, err = g.cl.Admin.DescribeShareGroupOffsets(g.ctx, name); err != nil {
			return nil, err
		}
	}
	if !g.has("topic") {
		for topic, of := range current[name].Offsets {
			scope.Add(topic, slices.Collect(maps.Keys(of))...)
		}
	}
	if len(scope) == 0 {
		return nil, nil
	}
	to, _, err := g.destination()
	if err != nil {
		return nil, err
	}
	// With --to-current, partitions without a start offset go to the end, as in a consumer group.
	goal, err := groups.ParseTarget(cmp.Or(to, "end"), "", "", topicArgs(scope), g.app.Time())
	if err != nil {
		return nil, err
	}
	goal.Literal = true
	moves, err := groups.Route(g.ctx, g.cl, name, nil, goal)
	for i, m := range moves {
		if o, ok := current[name].Offsets[m.Topic][m.Partition]; ok && o.StartOffset >= 0 && g.has("to-current") {
			moves[i].To = o.StartOffset
		}
	}
	return moves, err
}
