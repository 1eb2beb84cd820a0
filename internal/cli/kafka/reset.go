package kafka

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
)

// resetWays are the options that say where --reset-offsets goes.
var resetWays = [...]string{"to-offset", "shift-by", "to-datetime", "by-duration", "to-earliest", "to-latest", "to-current", "from-file"}

// reset is --reset-offsets.
func (g groupsRun) reset(names []string) error {
	to, by, err := g.destination()
	if err != nil {
		return err
	}
	topics, err := g.partitions()
	if err != nil {
		return err
	}
	if err := g.mustExist(topics); err != nil {
		return err
	}
	fromFile, err := g.resetFile(names)
	if err != nil {
		return err
	}
	pages, _ := groups.Describe(g.ctx, g.cl, names, groups.WithOffsets) // groups need not exist
	var all []groups.Move
	for _, name := range names {
		scope := kadm.TopicsSet{}
		scope.Merge(topics)
		if i := slices.IndexFunc(pages, func(p groups.Description) bool { return p.Group == name }); i >= 0 {
			if len(pages[i].Members) > 0 {
				g.groupError("Assignments can only be reset if the group '" + name + "' is inactive, but the current state is " + pages[i].State + ".")
				continue
			}
			for _, o := range pages[i].Offsets {
				if g.has("all-topics") && o.Committed >= 0 {
					scope.Add(o.Topic, o.Partition)
				}
			}
		}
		offsets, ok := fromFile[name]
		goal := groups.Target{Offsets: offsets}
		switch {
		case g.has("from-file") && !ok:
			g.groupError("No reset plan for group " + name + " found")
			continue
		case !g.has("from-file") && len(scope) == 0:
			continue
		case !g.has("from-file"):
			if goal, err = groups.ParseTarget(to, by, "", topicArgs(scope), g.app.Time()); err != nil {
				return err
			}
		}
		goal.Literal = true
		plan, err := groups.PlanSeek(g.ctx, g.cl, name, goal)
		if err != nil {
			return err
		}
		if err := g.move(name, plan.Moves); err != nil {
			return err
		}
		all = append(all, plan.Moves...)
	}
	g.printMoves(all)
	return nil
}

// mustExist rejects partitions that do not exist.
func (g groupsRun) mustExist(set kadm.TopicsSet) error {
	if len(set) == 0 {
		return nil
	}
	found, err := g.cl.Admin.ListTopicsWithInternal(g.ctx, set.Topics()...)
	var missing []string
	set.Each(func(topic string, p int32) {
		if _, ok := found[topic].Partitions[p]; !ok {
			missing = append(missing, fmt.Sprintf("%s-%d", topic, p))
		}
	})
	if err == nil && len(missing) > 0 {
		slices.Sort(missing)
		return saysf("The partitions \"%s\" do not exist", strings.Join(missing, ","))
	}
	return err
}

// destination returns the target in the syntax of klamm group seek --to and --by.
func (g groupsRun) destination() (to, by string, err error) {
	if !g.hasAny("all-topics", "topic", "from-file") {
		return "", "", usagef("One of the reset scopes should be defined: --all-topics, --topic.")
	}
	at := g.app.Time()
	switch {
	case g.has("to-offset"):
		return fmt.Sprint(max(0, g.number("to-offset"))), "", nil
	case g.has("to-earliest"):
		return "start", "", nil
	case g.has("to-latest"):
		return "end", "", nil
	case g.has("shift-by"):
		return "", g.text("shift-by"), nil
	case g.has("to-current"):
		return "", "0", nil
	case g.has("to-datetime"):
		at, err = parseDateTime(g.text("to-datetime"))
	case g.has("by-duration"):
		var d time.Duration
		d, err = parseISODuration(g.text("by-duration"))
		at = at.Add(-d)
	case !g.has("from-file"):
		err = usagef("Option '[reset-offsets]' requires one of the following scenarios: [%s]", bracketed(resetWays[:]))
	}
	return at.Format(time.RFC3339Nano), "", err
}

// resetFile reads --from-file: the lines topic,partition,offset for one group, with the group before them for several.
func (g groupsRun) resetFile(names []string) (map[string]map[groups.Partition]int64, error) {
	if !g.has("from-file") {
		return nil, nil
	}
	file, err := os.Open(g.text("from-file"))
	if err != nil {
		return nil, fileError(err, saysf("java.nio.file.NoSuchFileException: %s", g.text("from-file")))
	}
	defer file.Close()
	only := ""
	if len(names) == 1 {
		only = names[0]
	}
	goals, _, err := groups.ReadOffsets(file, "", only)
	if err != nil {
		return nil, saysf("%s: %s", g.text("from-file"), err)
	}
	return goals, nil
}

// move works out the new offset of each partition, and commits it with --execute.
func (g groupsRun) move(name string, moves []groups.Move) error {
	offsets := kadm.Offsets{}
	for i := range moves {
		m := &moves[i]
		switch {
		case g.has("shift-by") && m.From < 0:
			return usagef("Cannot shift offset for partition %s-%d since there is no current committed offset", m.Topic, m.Partition)
		case g.has("to-current") && m.From < 0:
			m.To = m.End
		case g.hasAny("to-datetime", "by-duration") && m.To == m.End:
			g.printf("\nWarn: Partition %d from topic %s is empty. Falling back to latest known offset.\n", m.Partition, m.Topic)
		case g.hasAny("to-offset", "shift-by", "from-file") && m.Note != "":
			fmt.Fprintf(g.err, "WARN %s-%d: %s\n", m.Topic, m.Partition, m.Note)
		}
		offsets.AddOffset(m.Topic, m.Partition, m.To, -1)
	}
	if !g.has("execute") || len(offsets) == 0 {
		return nil
	}
	res, err := g.cl.Admin.CommitOffsets(g.ctx, name, offsets)
	return cmp.Or(err, res.Error())
}

// printMoves prints the new offsets, as a table or with --export as CSV.
func (g groupsRun) printMoves(moves []groups.Move) {
	rows := [][]string{{"GROUP", "TOPIC", "PARTITION", "NEW-OFFSET"}}
	for _, m := range moves {
		rows = append(rows, []string{m.Group, m.Topic, fmt.Sprint(m.Partition), fmt.Sprint(m.To)})
		if g.has("export") {
			if len(g.all("group")) != 1 {
				g.printf("%s,", csvField(m.Group))
			}
			g.printf("%s,%d,%d\n", csvField(m.Topic), m.Partition, m.To)
		}
	}
	if !g.has("export") {
		g.printf("\n%s", table([]int{15, 15, 10, 0}, rows))
	}
	g.println("")
}

// csvField quotes a text as Java's tool does: a long one, and one with a character up to the comma.
func csvField(s string) string {
	if len(s) > 24 || strings.ContainsFunc(s, func(c rune) bool { return c <= ',' }) {
		return `"` + strings.ReplaceAll(s, `"`, `""`) + `"`
	}
	return s
}

// parseDateTime reads a date and time. Without a zone it is UTC.
func parseDateTime(s string) (time.Time, error) {
	if !strings.Contains(s, "T") {
		return time.Time{}, usagef("Error parsing timestamp. It does not contain a 'T' according to ISO8601 format")
	}
	for _, zone := range []string{"", "Z07:00", "Z0700", "Z07"} {
		if t, err := time.Parse("2006-01-02T15:04:05"+zone, s); err == nil {
			return t, nil
		}
	}
	return time.Time{}, saysf("java.text.ParseException: Unparseable date: \"%s\"", s)
}

// parseISODuration reads a duration of ISO 8601: PnDTnHnMn.nS.
func parseISODuration(s string) (time.Duration, error) {
	m := regexp.MustCompile(`^([-+]?)p([-+]?\d+d)?(t([-+]?\d+h)?([-+]?\d+m)?([-+]?\d+(?:[.,]\d{0,9})?s)?)?$`).FindStringSubmatch(strings.ToLower(s))
	if m == nil || m[2] == "" && m[3] == "" || m[3] == "t" {
		return 0, saysf("Text cannot be parsed to a Duration")
	}
	days, err := strconv.Atoi(cmp.Or(strings.TrimSuffix(m[2], "d"), "0"))
	total := time.Duration(days) * 24 * time.Hour
	for _, part := range m[4:] {
		d, perr := time.ParseDuration(cmp.Or(strings.Replace(part, ",", ".", 1), "0"))
		total, err = total+d, cmp.Or(err, perr)
	}
	if err != nil || days > 100_000 || days < -100_000 {
		return 0, saysf("Text cannot be parsed to a Duration")
	}
	if m[1] == "-" {
		total = -total
	}
	return total, nil
}

// topicArgs returns partitions in the syntax of klamm group seek --topic.
func topicArgs(set kadm.TopicsSet) []string {
	return client.Map(set.Sorted(), func(t kadm.TopicPartitions) string { return t.Topic + ":" + humanize.IDs(t.Partitions) })
}
