package group

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/records"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// seek returns klamm group seek.
func seek(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "seek NAME", Short: "Move a group to other offsets", Args: app.Exactly("NAME"),
		Long: "Move a group to other offsets. Without --apply, the command only shows the plan. With --apply, it\n" +
			"also prints the command that undoes the move. The group must have no members. Without --topic,\nit moves in all topics for which it has offsets.\n\n" +
			"--to takes start, end, an offset (1000), a time (@2026-01-31T15:04, @1767225600000), a duration\n" +
			"ago (-1h), or offsets by partition (orders:0=5,orders:1-3=9; none deletes an offset).",
		Example: "  klamm group seek billing --to start           # shows the plan\n  klamm group seek billing --to start --apply\n  klamm group seek billing --to -1h --topic orders\n" +
			"  klamm group seek billing --to 1000 --topic orders:0,3\n  klamm group seek billing --to @2026-01-31T15:04\n  klamm group seek billing --by -100            # back by 100 records in each partition\n" +
			"  klamm group seek billing --by +30m            # forward by half an hour\n  klamm group seek shadow --to-group billing --apply\n  klamm group seek billing --to 'orders:0=5,orders:1=9' --apply",
	}
	form := app.OutputFlag(c)
	f := c.Flags()
	to := f.String("to", "", "new position: start, end, an offset, a time, a duration ago, or offsets by partition")
	by := f.String("by", "", "shift by a number of records (-100, +5) or by time (-1h, +30m)")
	other := f.String("to-group", "", "move to the offsets of another group")
	topics := f.StringArray("topic", nil, "only this topic, or some of its partitions: orders, orders:0,3 (repeatable)")
	all := f.Bool("all-topics", false, "all topics for which the group has offsets (the default)")
	apply := f.Bool("apply", false, "carry out the plan")
	dry := app.DryRunFlag(c)
	c.ValidArgsFunction = app.CompleteOnce(a.CompleteGroups())
	_ = c.RegisterFlagCompletionFunc("to", app.CompleteValues("start", "end", "-1h", "-1d"))
	_ = c.RegisterFlagCompletionFunc("by", app.CompleteValues("-100", "+100", "-1h", "+1h"))
	_ = c.RegisterFlagCompletionFunc("to-group", a.CompleteGroups())
	_ = c.RegisterFlagCompletionFunc("topic", a.CompleteTopics())
	c.RunE = func(c *cobra.Command, args []string) error {
		g, err := parseGoal(c, *to, *by, *other, a.Time())
		if err != nil {
			return err
		}
		if g.only, err = parseTopics(c, *topics); err != nil {
			return err
		}
		if *all && len(*topics) > 0 {
			return app.Usage(c, "--all-topics and --topic cannot be combined")
		}
		if g.offsets != nil && len(*topics) > 0 {
			return app.Usage(c, "--topic cannot be combined with --to %s, which names partitions", *to)
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			k := &cluster{cl: cl}
			p, err := k.plan(ctx, a, args[0], g)
			if err != nil {
				return err
			}
			return k.carryOut(ctx, a, c, form, []plan{p}, *apply && !*dry)
		})
	}
	return c
}

// goal is where to move a group. One of the fields before only is set.
type goal struct {
	start, end bool
	offset     *int64
	time       *time.Time
	offsets    map[partition]int64 // noOffset deletes the offset
	group      string
	records    *int64         // relative to the current offset
	shift      *time.Duration // relative to the time of the current record
	only       []selection    // topics and partitions; nil for all of the group
}

// noOffset stands for a partition without a committed offset.
const noOffset = -1

// selection is a topic, or some of its partitions.
type selection struct {
	topic      string
	partitions []int32 // nil for all
}

// parseGoal parses --to, --by and --to-group.
func parseGoal(c *cobra.Command, to, by, group string, now time.Time) (goal, error) {
	given := 0
	for _, s := range []string{to, by, group} {
		if s != "" {
			given++
		}
	}
	switch {
	case given == 0:
		return goal{}, app.Usage(c, "--to, --by or --to-group is missing")
	case given > 1:
		return goal{}, app.Usage(c, "--to, --by and --to-group cannot be combined")
	case group != "":
		return goal{group: group}, nil
	case by != "":
		return parseShift(c, by)
	}
	switch to {
	case "start", "earliest":
		return goal{start: true}, nil
	case "end", "latest":
		return goal{end: true}, nil
	}
	if n, err := strconv.ParseInt(to, 10, 64); err == nil && to[0] != '+' {
		if n < 0 {
			return goal{}, app.Usage(c, "--to %s: an offset must be 0 or more; to go back by records, use --by %s", to, to)
		}
		return goal{offset: &n}, nil
	}
	if strings.Contains(to, "=") {
		offsets, err := parseOffsets(to)
		if err != nil {
			return goal{}, app.Usage(c, "--to: %s", err)
		}
		return goal{offsets: offsets}, nil
	}
	t, err := humanize.ParseTime(strings.TrimPrefix(to, "@"), now)
	if err != nil {
		return goal{}, app.Usage(c, "--to %s: expected start, end, an offset (1000), a time (@2026-01-31T15:04), a duration ago (-1h) or offsets by partition (orders:0=5)", to)
	}
	return goal{time: &t}, nil
}

// parseShift parses --by.
func parseShift(c *cobra.Command, by string) (goal, error) {
	if n, err := strconv.ParseInt(by, 10, 64); err == nil {
		return goal{records: &n}, nil
	}
	text, back := strings.CutPrefix(by, "-")
	d, err := humanize.ParseDuration(strings.TrimPrefix(text, "+"))
	if err != nil {
		return goal{}, app.Usage(c, "--by %s: expected a number of records (-100, +5) or a time (-1h, +30m)", by)
	}
	if back {
		d = -d
	}
	return goal{shift: &d}, nil
}

// mostOffsets is the greatest number of offsets on a command line or in a file.
const mostOffsets = 1_000_000

// parseOffsets parses orders:0=5,orders:1-3=9,payments:0=none.
func parseOffsets(s string) (map[partition]int64, error) {
	got := map[partition]int64{}
	for part := range strings.SplitSeq(s, ",") {
		name, value, ok := strings.Cut(strings.TrimSpace(part), "=")
		i := strings.LastIndexByte(name, ':')
		if !ok || i <= 0 {
			return nil, fmt.Errorf("%q is not of the form orders:0=5", part)
		}
		topic, numbers := name[:i], name[i+1:]
		low, high, ranged := strings.Cut(numbers, "-")
		first, err := strconv.ParseInt(low, 10, 32)
		last := first
		if err == nil && ranged {
			last, err = strconv.ParseInt(high, 10, 32)
		}
		if err != nil || first < 0 || last < first {
			return nil, fmt.Errorf("%q: %q is not a partition number or a range such as 0-3", part, numbers)
		}
		offset := int64(noOffset)
		if value != "none" {
			if offset, err = strconv.ParseInt(value, 10, 64); err != nil || offset < 0 {
				return nil, fmt.Errorf("%q: %q is not an offset", part, value)
			}
		}
		if int64(len(got))+last-first >= mostOffsets {
			return nil, fmt.Errorf("more than %d partitions", mostOffsets)
		}
		for n := first; n <= last; n++ {
			key := partition{topic, int32(n)}
			if _, twice := got[key]; twice {
				return nil, fmt.Errorf("%s appears twice", key)
			}
			got[key] = offset
		}
	}
	return got, nil
}

// parseTopics parses orders and orders:0,3.
func parseTopics(c *cobra.Command, args []string) ([]selection, error) {
	var list []selection
	for _, arg := range args {
		topic, numbers, some := strings.Cut(arg, ":")
		s := selection{topic: topic}
		if topic == "" {
			return nil, app.Usage(c, "%q is not of the form orders or orders:0,3", arg)
		}
		if some {
			for n := range strings.SplitSeq(numbers, ",") {
				i, err := strconv.ParseInt(n, 10, 32)
				if err != nil || i < 0 {
					return nil, app.Usage(c, "%s: %q is not a partition number; expected orders:0,3", arg, n)
				}
				s.partitions = append(s.partitions, int32(i))
			}
		}
		list = append(list, s)
	}
	return list, nil
}

// plan is a planned change of a group.
type plan struct {
	page
	near  *failure.Error // set if the group does not exist yet; suggests the most similar name
	moves []move
}

// move is the planned change of one partition's offset.
type move struct {
	Group     string `json:"group"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from_offset"` // -1 for none
	To        int64  `json:"to_offset"`   // -1 for none
	Start     int64  `json:"start_offset"`
	End       int64  `json:"end_offset"`
	Again     int64  `json:"records_again"`   // to read a second time
	Skipped   int64  `json:"records_skipped"` // to leave unread
	Note      string `json:"note,omitempty"`
}

// key returns the partition.
func (m move) key() partition { return partition{m.Topic, m.Partition} }

// find returns one group with its offsets. A group that does not exist is an empty page and not an error. near is then the
// failure that suggests the most similar name.
func (c *cluster) find(ctx context.Context, a *app.App, name string) (p page, near *failure.Error, err error) {
	pages, fails := c.survey(ctx, a, []string{name}, offsetDepth)
	switch {
	case len(pages) > 0:
		return pages[0], nil, nil
	case len(fails) > 0 && fails[0].Code == failure.CodeNotFound:
		return page{Group: name, Members: []member{}, Offsets: []offset{}}, fails[0], nil
	case len(fails) > 0:
		return page{}, nil, fails[0]
	}
	return page{}, nil, errors.New("the broker's response does not include group " + name)
}

// plan returns the move of each partition that takes the group to a goal.
func (c *cluster) plan(ctx context.Context, a *app.App, name string, g goal) (plan, error) {
	of, near, err := c.find(ctx, a, name)
	if err != nil {
		return plan{}, err
	}
	p := plan{page: of, near: near}
	p.moves, err = c.route(ctx, a, name, g, of.committed())
	return p, err
}

// route returns the move of each partition that takes a group from its committed offsets to a goal.
func (c *cluster) route(ctx context.Context, a *app.App, name string, g goal, committed map[partition]int64) (moves []move, err error) {
	var theirs map[partition]int64
	if g.group != "" {
		if theirs, err = c.theirs(ctx, a, g.group); err != nil {
			return nil, err
		}
	}
	keys, err := c.scope(ctx, a, name, g, committed, theirs)
	if err != nil {
		return nil, err
	}
	starts, ends := c.bounds(ctx, keys)
	want, notes, err := c.wanted(ctx, g, keys, committed, theirs, starts, ends, a)
	if err != nil {
		return nil, err
	}
	for _, key := range keys {
		from, ok := committed[key]
		if !ok {
			from = noOffset
		}
		start, ok := starts[key]
		end, too := ends[key]
		m := move{Group: name, Topic: key.topic, Partition: key.index, From: from, To: want[key], Start: noOffset, End: noOffset, Note: notes[key]}
		switch _, exists := c.leader(key); {
		case ok && too:
			m.Start, m.End = start.offset, end.offset
			m.bound()
		case m.To == noOffset:
		case !exists && len(c.topics[key.topic].Partitions) == 0:
			return nil, client.MissingTopic(ctx, c.cl, key.topic)
		case !exists:
			return nil, failure.MissingPartition(key.topic, key.index, len(c.topics[key.topic].Partitions))
		default:
			return nil, &failure.Error{
				Code: failure.CodeBroker, What: fmt.Sprintf("partition %d of topic %s has no leader, so its offsets are unknown", key.index, key.topic),
				Try: "klamm topic describe " + key.topic,
			}
		}
		moves = append(moves, m)
	}
	return moves, nil
}

// committed returns the committed offsets of the group.
func (p *page) committed() map[partition]int64 {
	all := map[partition]int64{}
	for _, o := range p.Offsets {
		if o.Committed >= 0 {
			all[o.key()] = o.Committed
		}
	}
	return all
}

// theirs returns the committed offsets of another group.
func (c *cluster) theirs(ctx context.Context, a *app.App, group string) (map[partition]int64, error) {
	other, near, err := c.find(ctx, a, group)
	switch {
	case err != nil:
		return nil, err
	case near != nil:
		return nil, near
	}
	theirs := other.committed()
	if len(theirs) == 0 {
		return nil, &failure.Error{Code: failure.CodeNotFound, What: fmt.Sprintf("group %s has no committed offsets", group), Try: "klamm group describe " + group}
	}
	return theirs, nil
}

// scope returns the partitions to move.
func (c *cluster) scope(ctx context.Context, a *app.App, name string, g goal, committed, theirs map[partition]int64) ([]partition, error) {
	named := committed
	switch {
	case g.offsets != nil:
		named = g.offsets
	case theirs != nil:
		named = theirs
	}
	topics := topicsOf(sortedKeys(named))
	if g.only != nil {
		topics = nil
		for _, s := range g.only {
			topics = append(topics, s.topic)
		}
	}
	if len(topics) == 0 {
		return nil, &failure.Error{
			Code: failure.CodeNotFound, What: fmt.Sprintf("group %s has no committed offsets; name the topics to move it in", name),
			Try: fmt.Sprintf("klamm group seek %s --topic TOPIC ...", humanize.Quote(name)),
		}
	}
	if err := c.know(ctx, topics); err != nil {
		return nil, err
	}
	switch {
	case g.offsets != nil:
		return sortedKeys(g.offsets), nil
	case g.only == nil && theirs != nil:
		return slices.DeleteFunc(sortedKeys(theirs), func(p partition) bool { _, ok := c.leader(p); return !ok }), nil
	}
	keys := map[partition]bool{}
	if g.only == nil {
		for _, t := range topics {
			for i := range c.topics[t].Partitions {
				keys[partition{t, i}] = true
			}
		}
		return sortedKeys(keys), nil
	}
	for _, s := range g.only {
		of := c.topics[s.topic].Partitions
		if len(of) == 0 {
			return nil, client.MissingTopic(ctx, c.cl, s.topic)
		}
		if s.partitions == nil {
			s.partitions = slices.Collect(maps.Keys(of))
		}
		for _, i := range s.partitions {
			if _, ok := of[i]; !ok {
				return nil, failure.MissingPartition(s.topic, i, len(of))
			}
			keys[partition{s.topic, i}] = true
		}
	}
	return sortedKeys(keys), nil
}

// wanted returns the new offset of each partition, which may still be outside its log, and notes that explain some of them.
func (c *cluster) wanted(ctx context.Context, g goal, keys []partition, committed, theirs map[partition]int64, starts, ends map[partition]place, a *app.App) (want map[partition]int64, notes map[partition]string, err error) {
	want, notes = make(map[partition]int64, len(keys)), map[partition]string{}
	stay := func(p partition, why string) {
		want[p], notes[p] = noOffset, why
		if at, ok := committed[p]; ok {
			want[p] = at
		}
	}
	ask := map[partition]int64{} // timestamps
	var current []records.Span   // begin at the group's current records
	for _, p := range keys {
		if from, ok := committed[p]; ok && g.shift != nil && from < ends[p].offset {
			current = append(current, records.Span{Topic: p.topic, Partition: p.index, Start: max(from, starts[p].offset), End: ends[p].offset})
		}
	}
	times := c.times(ctx, a, current)
	for _, p := range keys {
		from, has := committed[p]
		switch {
		case g.start:
			want[p] = starts[p].offset
		case g.end:
			want[p] = ends[p].offset
		case g.offset != nil:
			want[p] = *g.offset
		case g.offsets != nil:
			want[p] = g.offsets[p]
		case theirs != nil:
			if at, ok := theirs[p]; ok {
				want[p] = at
			} else {
				stay(p, "the other group has no offset here")
			}
		case g.time != nil:
			ask[p] = g.time.UnixMilli()
		case !has:
			stay(p, "no offset to shift from")
		case g.records != nil:
			want[p] = from + *g.records
			if want[p] < 0 {
				want[p] = 0
			}
		case from >= ends[p].offset:
			ask[p] = a.Time().Add(*g.shift).UnixMilli() // the group has read everything, so its time is now
		default:
			ms, ok := times(p, from)
			if !ok {
				return nil, nil, &failure.Error{
					Code: failure.CodeTimeout, What: fmt.Sprintf("could not read the timestamp at offset %d of partition %d of topic %s", from, p.index, p.topic),
					Try: "again, or use --to with a time",
				}
			}
			ask[p] = time.UnixMilli(ms).Add(*g.shift).UnixMilli()
		}
	}
	// Negative timestamps have a special meaning in ListOffsets.
	for p, ms := range ask {
		ask[p] = max(ms, 0)
	}
	places, err := c.places(ctx, ask)
	if err != nil {
		return nil, nil, failure.Wrap(err, "could not read the offsets at that time")
	}
	for p := range ask {
		want[p] = places[p].offset
		if want[p] < 0 {
			want[p], notes[p] = ends[p].offset, "no records since then: moved to the end"
		}
	}
	return want, notes, nil
}

// bound limits the new offset to the log, and counts the records.
func (m *move) bound() {
	if m.To == noOffset {
		if m.Note == "" {
			m.Note = "the offset will be deleted"
		}
		return
	}
	switch {
	case m.To < m.Start:
		m.Note = fmt.Sprintf("%d is before the start", m.To)
		m.To = m.Start
	case m.To > m.End:
		m.Note = fmt.Sprintf("%d is after the end", m.To)
		m.To = m.End
	}
	if m.From == noOffset {
		if m.Note == "" {
			m.Note = "no offset yet"
		}
		return
	}
	at := max(m.Start, min(m.From, m.End))
	m.Again, m.Skipped = max(at-m.To, 0), max(m.To-at, 0)
	if m.Note == "" && at != m.From {
		m.Note = fmt.Sprintf("%d was out of range", m.From)
	}
}
