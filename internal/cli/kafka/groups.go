package kafka

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
)

// groupsTool lists, describes, deletes and moves consumer groups.
func groupsTool() tool {
	return tool{
		name: "kafka-consumer-groups", short: "Manage consumer groups and their offsets, like kafka-consumer-groups.sh",
		about: "This tool helps to list all consumer groups, describe a consumer group, delete consumer group info, or reset consumer group offsets.",
		example: `  klamm kafka-consumer-groups --bootstrap-server localhost:9092 --list
  klamm kafka-consumer-groups --bootstrap-server localhost:9092 --describe --group billing
  klamm kafka-consumer-groups --bootstrap-server localhost:9092 --group billing --topic orders --reset-offsets --to-earliest --dry-run
  klamm kafka-consumer-groups --bootstrap-server localhost:9092 --group billing --all-topics --reset-offsets --shift-by -100 --execute`,
		options: func(f *pflag.FlagSet) {
			groupOptions(f)
			f.StringArray("group", nil, "The `group`. Can be repeated.")
			f.Bool("all-groups", false, "All groups.")
			f.StringArray("topic", nil, "The `topic` whose offsets are reset or deleted. Can be repeated; topic:0,1,2 selects partitions.")
			f.Bool("list", false, "List groups.")
			f.Bool("describe", false, "Describe groups, with their lag.")
			f.Bool("delete", false, "Delete groups with their offsets.")
			f.Bool("reset-offsets", false, "Reset the offsets of groups without members. Combine it with --all-topics or --topic, with the place to go to, and with --dry-run or --execute.")
			f.Bool("delete-offsets", false, "Delete a group's offsets of topics.")
			f.Bool("dry-run", false, "Show which offsets --reset-offsets would set. This is the default.")
			f.String("by-duration", "", "Reset to the first record of this last `duration`, PnDTnHnMnS.")
			f.Int64("shift-by", 0, "Reset by this `number` of records, backwards if it is negative.")
			f.String("type", "", "With --list, also list types, or only groups of some `types`: --type classic,consumer.")
			f.String("validate-regex", "", "Check whether a regular `expression` is valid in RE2's syntax.")
			optional(f, "type", "all")
		},
		run: runGroups,
	}
}

// groupsRun is a run of kafka-consumer-groups on a cluster.
type groupsRun struct{ *run }

// runGroups is kafka-consumer-groups. As in Java's tool, errors of the brokers go to standard output and do not
// change the exit code.
func runGroups(r *run) error {
	if err := r.checkGroups(); err != nil {
		return err
	}
	if re := r.text("validate-regex"); r.has("validate-regex") {
		if _, err := regexp.Compile(re); err != nil {
			r.printf("The regular expression `%s` is invalid: %s.\n", re, strings.TrimPrefix(err.Error(), "error parsing regexp: "))
			return nil
		}
		r.printf("The regular expression `%s` is valid.\n", re)
		return nil
	}
	err := r.admin(kgo.RetryTimeout(time.Duration(r.number("timeout")) * time.Millisecond))
	if err != nil {
		r.groupError("Executing consumer group command failed due to " + message(err))
		return app.Said(app.ExitFailed)
	}
	g := groupsRun{r}
	switch {
	case r.has("list"):
		err = g.list()
	case r.has("delete-offsets"):
		err = g.deleteOffsets()
	default:
		names := r.all("group")
		if r.has("all-groups") {
			var all []groups.Summary
			all, err = g.consumerGroups()
			for _, l := range all {
				names = append(names, l.Group)
			}
		}
		slices.Sort(names)
		names = slices.Compact(names)
		switch {
		case err != nil:
		case r.has("describe"):
			err = g.describe(names)
		case r.has("delete"):
			err = g.delete(names)
		default:
			err = g.reset(names)
		}
	}
	var said complaint
	if err == nil || errors.As(err, &said) && said.options {
		return err
	}
	r.groupError("Executing consumer group command failed due to " + caused(err))
	return nil
}

// groupError prints an error as Java's tool does.
func (r *run) groupError(text string) { r.printf("\nError: %s\n", text) }

// checkGroups rejects the command lines that Java's tool rejects.
func (r *run) checkGroups() error {
	for _, o := range []struct{ name, with string }{{"members", "describe"}, {"offsets", "describe"}, {"verbose", "describe"}, {"state", "describe list"}, {"type", "list"}} {
		if r.has(o.name) && !r.hasAny(strings.Fields(o.with)...) {
			return saysf("Option(s) [%s] are unavailable given other options on the command line", o.name)
		}
	}
	if !r.has("validate-regex") && !r.has("bootstrap-server") {
		return r.need("bootstrap-server")
	}
	for _, action := range r.given("describe", "delete", "reset-offsets") {
		if !r.hasAny("group", "all-groups") {
			return usagef("Option [%s] takes one of these options: [group], [all-groups]", action)
		}
	}
	switch {
	case r.has("describe") && len(r.given("members", "offsets", "state")) > 1:
		return usagef("Option [describe] takes at most one of these options: [members], [offsets], [state]")
	case r.has("describe") && r.has("state") && r.text("state") != "all":
		return usagef("Option [describe] does not take a value for [state]")
	case r.has("delete") && r.has("topic"):
		return usagef("The consumer does not support topic-specific offset deletion from a consumer group.")
	case r.has("delete-offsets") && !(r.has("group") && r.has("topic")):
		return usagef("Option [delete-offsets] takes the following options: [group], [topic]")
	case r.has("reset-offsets") && r.has("dry-run") && r.has("execute"):
		return usagef("Option [reset-offsets] only accepts one of [execute] and [dry-run]")
	case r.has("reset-offsets") && !r.hasAny("dry-run", "execute"):
		fmt.Fprintln(r.err, "WARN: No action will be performed as the --execute option is missing. In version 5.0, this command will require either --dry-run or --execute to be specified. You should add the --dry-run option explicitly if you are scripting this command and want to keep the current default behavior without prompting.")
	}
	if ways := r.given(resetWays[:]...); len(ways) > 1 {
		return r.not(ways[0], ways[1])
	}
	actions := []string{"list", "describe", "delete", "reset-offsets", "delete-offsets", "validate-regex"}
	if err := cmp.Or(r.not("group", "all-groups", "list"), r.not("topic", "list", "describe")); err != nil || len(r.given(actions...)) == 1 {
		return err
	}
	return usagef("Command must include exactly one action: --%s", strings.Join(actions, ", --"))
}

// chosen parses --state or --type: comma-separated words, each of which must be valid.
func (g groupsRun) chosen(option, list string, valid ...string) ([]string, error) {
	text := g.text(option)
	if text == "" || text == "all" {
		return nil, nil
	}
	words := strings.Split(strings.ReplaceAll(text, " ", ""), ",")
	for _, w := range words {
		if !groups.Matches(valid, w) {
			return nil, usagef("Invalid %s list '%s'. Valid %ss are: %s", list, text, option, strings.Join(valid, ", "))
		}
	}
	return words, nil
}

// consumerGroups returns the classic and consumer groups that --type and --state select.
func (g groupsRun) consumerGroups() ([]groups.Summary, error) {
	kinds, err := g.chosen("type", "types", "Classic", "Consumer")
	if err != nil {
		return nil, err
	}
	states, err := g.chosen("state", "state", "PreparingRebalance", "CompletingRebalance", "Stable", "Dead", "Empty", "Assigning", "Reconciling")
	if err != nil {
		return nil, err
	}
	rows, some, err := groups.List(g.ctx, g.cl)
	return slices.DeleteFunc(rows, func(l groups.Summary) bool {
		return l.Type == "share" || l.Type == "streams" || l.ProtocolType != "" && l.ProtocolType != "consumer" || !groups.Matches(kinds, l.Type) || !groups.Matches(states, l.State)
	}), cmp.Or(err, some)
}

// list is --list.
func (g groupsRun) list() error {
	groups, err := g.consumerGroups()
	if err != nil {
		return err
	}
	rows := [][]string{{"GROUP", "TYPE", "STATE"}}
	for _, l := range groups {
		rows = append(rows, []string{l.Group, strings.Replace(l.Type, "c", "C", 1), l.State})
	}
	if g.hasAny("type", "state") {
		g.println(table([]int{25, column(20, g.has("type")), column(20, g.has("state"))}, rows))
		return nil
	}
	for _, l := range groups {
		g.println(l.Group)
	}
	return nil
}

// table aligns cells in columns with the given minimum widths. Columns of width 0 are not padded, and
// those with a negative width are left out.
func table(widths []int, rows [][]string) string {
	for _, row := range rows {
		for i, cell := range row {
			if widths[i] > 0 {
				widths[i] = max(widths[i], len(cell))
			}
		}
	}
	lines := make([]string, len(rows))
	for n, row := range rows {
		var cells []string
		for i, cell := range row {
			if widths[i] >= 0 {
				cells = append(cells, fmt.Sprintf("%-*s", widths[i], cell))
			}
		}
		lines[n] = strings.Join(cells, " ")
	}
	return strings.Join(lines, "\n")
}

// column returns the width of a column for table, negative if it is not shown.
func column(width int, shown bool) int {
	if !shown {
		return -1
	}
	return width
}

// describe is --describe.
func (g groupsRun) describe(names []string) error {
	pages, fails := groups.Describe(g.ctx, g.cl, names, groups.WithOffsets)
	if len(fails) > 0 {
		missing := slices.DeleteFunc(names, func(name string) bool {
			return slices.ContainsFunc(pages, func(p groups.Description) bool { return p.Group == name })
		})
		if fails[0].Code != failure.CodeNotFound || len(missing) == 0 {
			return fails[0]
		}
		return saysf("org.apache.kafka.common.errors.GroupIdNotFoundException: Group %s not found.", missing[0])
	}
	for _, p := range pages {
		switch p.State {
		case "Empty":
			fmt.Fprintf(g.err, "\nConsumer group '%s' has no active members.\n", p.Group)
		case "PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling":
			fmt.Fprintf(g.err, "\nWarning: Consumer group '%s' is rebalancing.\n", p.Group)
		}
		switch {
		case g.has("members"):
			g.printMembers(p)
		case g.has("state"):
			g.printState(p)
		case len(p.Offsets) > 0:
			g.printOffsets(p)
		}
	}
	return nil
}

// printOffsets prints a group's offsets: first those of the members with the most partitions, last those that no
// member reads.
func (g groupsRun) printOffsets(p groups.Description) {
	rows := [][]string{{"GROUP", "TOPIC", "PARTITION", "LEADER-EPOCH", "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG", "CONSUMER-ID", "HOST", "CLIENT-ID"}}
	members := append(slices.Clone(p.Members), groups.Member{})
	slices.SortStableFunc(members, func(a, b groups.Member) int { return b.Partitions - a.Partitions })
	for _, m := range members {
		for _, o := range p.Offsets {
			if o.MemberID != m.MemberID {
				continue
			}
			lag := "-"
			if o.Committed >= 0 && o.End >= 0 {
				lag = fmt.Sprint(o.End - o.Committed)
			}
			rows = append(rows, []string{
				p.Group, o.Topic, fmt.Sprint(o.Partition), humanize.Offset(int64(o.LeaderEpoch)), humanize.Offset(o.Committed), humanize.Offset(o.End), lag,
				humanize.OrDash(m.MemberID), hostText(m), humanize.OrDash(m.ClientID),
			})
		}
	}
	g.printf("\n%s\n", table([]int{15, 15, 10, column(15, g.has("verbose")), 15, 15, 15, 15, 15, 0}, rows))
}

// hostText returns the address of a member as Java writes it, or a dash.
func hostText(m groups.Member) string {
	if m.Host == "" {
		return "-"
	}
	return "/" + m.Host
}

// printMembers prints a group's members.
func (g groupsRun) printMembers(p groups.Description) {
	rows := [][]string{{"GROUP", "CONSUMER-ID", "GROUP-INSTANCE-ID", "HOST", "CLIENT-ID", "#PARTITIONS", "CURRENT-EPOCH", "CURRENT-ASSIGNMENT", "TARGET-EPOCH", "TARGET-ASSIGNMENT", "UPGRADED"}}
	static, mixed := false, false
	for _, m := range p.Members {
		static = static || m.InstanceID != nil
		mixed = mixed || m.Upgraded != nil && !*m.Upgraded
		rows = append(rows, []string{
			p.Group, m.MemberID, deref(m.InstanceID, ""), hostText(m), m.ClientID, fmt.Sprint(m.Partitions),
			epochText(m.Epoch), assignmentText(m.Assigned), epochText(p.TargetEpoch), assignmentText(m.Target), fmt.Sprint(m.Upgraded != nil && *m.Upgraded),
		})
	}
	verbose := g.has("verbose")
	partitions := 16 // Java's tool leaves a space at the end of the line
	if verbose {
		partitions = 15
	}
	g.printf("\n%s\n", table([]int{
		15, 15, column(17, static), 15, 15, partitions,
		column(15, verbose), column(20, verbose), column(15, verbose), column(20, verbose), column(0, verbose && mixed),
	}, rows))
}

// epochText returns an epoch, or a dash.
func epochText(n *int32) string { return humanize.Or(n, "-", humanize.Number) }

// assignmentText lists partitions as topic:0,1;other:2.
func assignmentText(topics []groups.Assignment) string {
	all := client.Map(topics, func(t groups.Assignment) string { return t.Topic + ":" + humanize.IDs(t.Partitions) })
	return humanize.OrDash(strings.Join(all, ";"))
}

// printState prints a group's state.
func (g groupsRun) printState(p groups.Description) {
	verbose := g.has("verbose")
	coordinator := fmt.Sprintf("%s:%d  (%d)", p.Broker.Host, p.Broker.Port, p.Broker.NodeID)
	g.printf("\n%s\n", table([]int{15, 25, 20, 20, column(15, verbose), column(25, verbose), 0}, [][]string{
		{"GROUP", "COORDINATOR (ID)", "ASSIGNMENT-STRATEGY", "STATE", "GROUP-EPOCH", "TARGET-ASSIGNMENT-EPOCH", "#MEMBERS"},
		{p.Group, coordinator, humanize.OrDash(p.Protocol), p.State, epochText(p.Epoch), epochText(p.TargetEpoch), fmt.Sprint(len(p.Members))},
	}))
}

// delete is --delete.
func (g groupsRun) delete(names []string) error {
	res, err := g.cl.Admin.DeleteGroups(g.ctx, names...)
	if err != nil && len(res) == 0 {
		return err
	}
	g.deleted("consumer", names, res, err, nil)
	return nil
}

// undeleted returns the line about a group that was not deleted.
func undeleted(name, why string) string {
	return fmt.Sprintf("* Group '%s' could not be deleted due to: %s", name, why)
}

// deleted prints how the deletion of groups went. err is about those that res lacks, and failed about others that were not tried.
func (g groupsRun) deleted(kind string, names []string, res kadm.DeleteGroupResponses, err error, failed []string) {
	var done []string
	for _, n := range names {
		d, ok := res[n]
		if !ok {
			d.Err = err
		}
		if d.Err != nil {
			failed = append(failed, undeleted(n, caused(failure.WithMessage(d.Err, d.ErrMessage))))
		} else {
			done = append(done, "'"+n+"'")
		}
	}
	if len(failed) == 0 {
		g.printf("Deletion of requested %s groups (%s) was successful.\n", kind, strings.Join(done, ", "))
		return
	}
	g.groupError("Deletion of some " + kind + " groups failed:")
	g.println(strings.Join(failed, "\n"))
	if len(done) > 0 {
		g.printf("\nThese %s groups were deleted successfully: %s\n", kind, strings.Join(done, ", "))
	}
}

// deleteOffsets is --delete-offsets.
func (g groupsRun) deleteOffsets() error {
	set, err := g.partitions()
	if err != nil {
		return err
	}
	name := g.all("group")[0]
	res, err := g.cl.Admin.DeleteOffsets(g.ctx, name, set)
	rows := [][]string{{"TOPIC", "PARTITION", "STATUS         "}}
	top := err
	for _, t := range set.Sorted() {
		for _, p := range t.Partitions {
			status, perr := "Successful     ", cmp.Or(err, res[t.Topic][p])
			if perr != nil {
				status, top = "Error: "+caused(perr), cmp.Or(top, perr)
			}
			rows = append(rows, []string{t.Topic, fmt.Sprint(p), status})
		}
	}
	switch {
	case top == nil:
		g.println("Request succeeded for deleting offsets from group " + name + ".")
	case err != nil:
		g.groupError(message(err))
	default:
		g.groupError("Encountered some partition-level error, see the follow-up details.")
	}
	g.printf("\n%s\n", table([]int{15, 10, 0}, rows))
	return nil
}

// partitions returns the partitions that --topic names: all of a topic, or some as in topic:0,1.
func (g groupsRun) partitions() (kadm.TopicsSet, error) {
	set := kadm.TopicsSet{}
	for _, arg := range g.all("topic") {
		topic, list, some := strings.Cut(arg, ":")
		if !some {
			found, err := g.cl.Admin.ListTopicsWithInternal(g.ctx, topic)
			if err = cmp.Or(err, found[topic].Err); err != nil {
				return nil, saysf("%s", message(err))
			}
			set.Add(topic, found[topic].Partitions.Numbers()...)
			continue
		}
		for s := range strings.SplitSeq(list, ",") {
			n, err := strconv.ParseInt(s, 10, 32)
			if err != nil {
				return nil, usagef("Invalid partition '%s' specified in topic arg '%s''", s, arg)
			}
			set.Add(topic, int32(n))
		}
	}
	return set, nil
}

// groupOptions defines the options that kafka-consumer-groups and kafka-share-groups have in common.
func groupOptions(f *pflag.FlagSet) {
	clientConfig(f)
	f.Bool("all-topics", false, "Reset the offsets of all topics of the group.")
	f.Bool("execute", false, "Set the offsets of --reset-offsets.")
	f.String("to-datetime", "", "Reset to the first record at or after a `time`, such as 2026-01-31T15:04:05.000.")
	f.Bool("to-earliest", false, "Reset to the first record.")
	f.Bool("to-latest", false, "Reset to the end.")
	f.Bool("export", false, "Print the offsets of --reset-offsets as CSV.")
	f.Int64("to-offset", 0, "Reset to this `offset`.")
	f.String("from-file", "", "Reset to the offsets of a CSV `file` with the columns topic,partition,offset or group,topic,partition,offset.")
	f.Bool("to-current", false, "Reset to the current offset.")
	f.Bool("members", false, "Describe the members of groups.")
	f.Bool("offsets", false, "Describe the offsets of groups. This is the default of --describe.")
	f.String("state", "", "With --describe, describe the `state` of groups. With --list, also list states, or only groups in some states: --state stable,empty.")
	f.Bool("verbose", false, "Describe more details.")
	f.Int64("timeout", 30000, "How many `milliseconds` to wait for the brokers.")
	optional(f, "state", "all")
}
