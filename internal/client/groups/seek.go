package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/tiers"
)

// Target is where to move a group. Exactly one of the fields before Only is set.
type Target struct {
	Start, End bool
	Offset     *int64
	Time       *time.Time
	Offsets    map[Partition]int64 // NoOffset deletes the offset
	Group      string
	Records    *int64         // relative to the current offset
	Shift      *time.Duration // relative to the time of the current record
	Only       []Selection    // topics and partitions; nil for all of the group
	// Literal takes numbers as Kafka's tools do, even if they look like a mistake.
	Literal bool
}

// NoOffset stands for a partition without a committed offset.
const NoOffset = -1

// Selection is a topic, or some of its partitions.
type Selection struct {
	Topic      string
	Partitions []int32 // nil for all
}

// parsePosition parses --to, --by and --to-group.
func parsePosition(to, by, group string, now time.Time) (Target, error) {
	given := 0
	for _, s := range []string{to, by, group} {
		if s != "" {
			given++
		}
	}
	switch {
	case given == 0:
		return Target{}, failure.Invalid("--to, --by or --to-group is missing")
	case given > 1:
		return Target{}, failure.Invalid("--to, --by and --to-group cannot be combined")
	case group != "":
		return Target{Group: group}, nil
	case by != "":
		return parseShift(by)
	}
	switch to {
	case "start", "earliest":
		return Target{Start: true}, nil
	case "end", "latest":
		return Target{End: true}, nil
	}
	if n, err := strconv.ParseInt(to, 10, 64); err == nil && to[0] != '+' {
		if n < 0 {
			return Target{}, failure.Invalid("--to %s: an offset must be 0 or more; to go back by records, use --by %s", to, to)
		}
		return Target{Offset: &n}, nil
	}
	if strings.Contains(to, "=") {
		offsets, err := parseOffsets(to)
		if err != nil {
			return Target{}, failure.Invalid("--to: %s", err)
		}
		return Target{Offsets: offsets}, nil
	}
	t, err := humanize.ParseTime(strings.TrimPrefix(to, "@"), now)
	if err != nil {
		return Target{}, failure.Invalid("--to %s: expected start, end, an offset (1000), a time (@2026-01-31T15:04), a duration ago (-1h) or offsets by partition (orders:0=5)", to)
	}
	return Target{Time: &t}, nil
}

// parseShift parses --by.
func parseShift(by string) (Target, error) {
	if n, err := strconv.ParseInt(by, 10, 64); err == nil {
		return Target{Records: &n}, nil
	}
	text, back := strings.CutPrefix(by, "-")
	d, err := humanize.ParseDuration(strings.TrimPrefix(text, "+"))
	if err != nil {
		return Target{}, failure.Invalid("--by %s: expected a number of records (-100, +5) or a time (-1h, +30m)", by)
	}
	if back {
		d = -d
	}
	return Target{Shift: &d}, nil
}

// mostOffsets is the greatest number of offsets on a command line or in a pipe.
const mostOffsets = 1_000_000

// parseOffsets parses orders:0=5,orders:1-3=9,payments:0=none.
func parseOffsets(s string) (map[Partition]int64, error) {
	got := map[Partition]int64{}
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
		offset := int64(NoOffset)
		if value != "none" {
			if offset, err = strconv.ParseInt(value, 10, 64); err != nil || offset < 0 {
				return nil, fmt.Errorf("%q: %q is not an offset", part, value)
			}
		}
		if int64(len(got))+last-first >= mostOffsets {
			return nil, fmt.Errorf("more than %d partitions", mostOffsets)
		}
		for n := first; n <= last; n++ {
			key := Partition{topic, int32(n)}
			if _, twice := got[key]; twice {
				return nil, fmt.Errorf("%s appears twice", key)
			}
			got[key] = offset
		}
	}
	return got, nil
}

// ParseTopics parses orders and orders:0,3.
func ParseTopics(args []string) ([]Selection, error) {
	var list []Selection
	for _, arg := range args {
		topic, numbers, some := strings.Cut(arg, ":")
		s := Selection{Topic: topic}
		if topic == "" {
			return nil, failure.Invalid("%q is not of the form orders or orders:0,3", arg)
		}
		if some {
			for n := range strings.SplitSeq(numbers, ",") {
				i, err := strconv.ParseInt(n, 10, 32)
				if err != nil || i < 0 {
					return nil, failure.Invalid("%s: %q is not a partition number; expected orders:0,3", arg, n)
				}
				s.Partitions = append(s.Partitions, int32(i))
			}
		}
		list = append(list, s)
	}
	return list, nil
}

// Plan is a planned change of a group.
type Plan struct {
	Description
	Missing *failure.Error `json:"-"` // set if the group does not exist yet; suggests the most similar name
	Moves   []Move         `json:"moves"`
}

// Move is the planned change of one partition's offset.
type Move struct {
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

// Key returns the partition.
func (m Move) Key() Partition { return Partition{m.Topic, m.Partition} }

// find returns one group with its offsets. A group that does not exist is an empty description and not an error. near is then the
// failure that suggests the most similar name.
func (c *cluster) find(ctx context.Context, name string) (p Description, near *failure.Error, err error) {
	pages, fails := c.describeAll(ctx, []string{name}, WithOffsets)
	switch {
	case len(pages) > 0:
		return pages[0], nil, nil
	case len(fails) > 0 && fails[0].Code == failure.CodeNotFound:
		return Description{Group: name, Members: []Member{}, Offsets: []Offset{}}, fails[0], nil
	case len(fails) > 0:
		return Description{}, nil, fails[0]
	}
	return Description{}, nil, errors.New("the broker's response does not include group " + name)
}

// PlanSeek returns the move of each partition that takes the group to a target, limited to the range of the logs. The group need not exist.
func PlanSeek(ctx context.Context, cl *client.Client, name string, g Target) (Plan, error) {
	c := &cluster{cl: cl}
	of, near, err := c.find(ctx, name)
	if err != nil {
		return Plan{}, err
	}
	p := Plan{Description: of, Missing: near}
	p.Moves, err = c.route(ctx, name, g, of.committed())
	return p, err
}

// route returns the move of each partition that takes a group from its committed offsets to a target.
func (c *cluster) route(ctx context.Context, name string, g Target, committed map[Partition]int64) (moves []Move, err error) {
	if !g.Start && !g.End && g.Offset == nil && g.Time == nil && g.Offsets == nil && g.Group == "" && g.Records == nil && g.Shift == nil {
		return nil, failure.Invalid("the target of group %s does not say where to move it", name)
	}
	var theirs map[Partition]int64
	if g.Group != "" {
		if theirs, err = c.theirs(ctx, g.Group); err != nil {
			return nil, err
		}
	}
	keys, err := c.scope(ctx, name, g, committed, theirs)
	if err != nil {
		return nil, err
	}
	starts, ends := c.bounds(ctx, keys)
	if err := g.checkNumbers(ends, c.cl.Now()); err != nil {
		return nil, err
	}

	want, notes, err := c.wanted(ctx, g, keys, committed, theirs, starts, ends)
	if err != nil {
		return nil, err
	}
	for _, key := range keys {
		from, ok := committed[key]
		if !ok {
			from = NoOffset
		}
		start, ok := starts[key]
		end, too := ends[key]
		m := Move{Group: name, Topic: key.Topic, Partition: key.Index, From: from, To: want[key], Start: NoOffset, End: NoOffset, Note: notes[key]}
		switch _, exists := c.leader(key); {
		case ok && too:
			m.Start, m.End = start.offset, end.offset
			m.bound()
		case m.To == NoOffset:
		case !exists && len(c.topics[key.Topic].Partitions) == 0:
			return nil, client.MissingTopic(ctx, c.cl, key.Topic)
		case !exists:
			return nil, failure.MissingPartition(key.Topic, key.Index, len(c.topics[key.Topic].Partitions))
		default:
			return nil, &failure.Error{
				Code: failure.CodeBroker, What: fmt.Sprintf("partition %d of topic %s has no leader, so its offsets are unknown", key.Index, key.Topic),
				Try: "klamm topic describe " + key.Topic,
			}
		}
		moves = append(moves, m)
	}
	return moves, nil
}

// checkNumbers refuses a time that was written as an offset, which would skip all records.
func (g Target) checkNumbers(ends map[Partition]place, now time.Time) error {
	switch {
	case g.Literal:
		return nil
	case g.Time != nil:
		return failure.SecondsAsMillis(*g.Time, now)
	case g.Offset == nil || len(ends) == 0:
		return nil
	}

	var last int64
	for _, end := range ends {
		last = max(last, end.offset)
	}
	return failure.TimeAsOffset(*g.Offset, last, now)
}

// committed returns the committed offsets of the group.
func (p *Description) committed() map[Partition]int64 {
	all := map[Partition]int64{}
	for _, o := range p.Offsets {
		if o.Committed >= 0 {
			all[o.Key()] = o.Committed
		}
	}
	return all
}

// theirs returns the committed offsets of another group.
func (c *cluster) theirs(ctx context.Context, group string) (map[Partition]int64, error) {
	other, near, err := c.find(ctx, group)
	switch {
	case err != nil:
		return nil, err
	case near != nil:
		return nil, near
	}
	theirs := other.committed()
	if len(theirs) == 0 {
		return nil, &failure.Error{Code: failure.CodeNotFound, What: fmt.Sprintf("group %s has no committed offsets", group), Try: "klamm group describe " + humanize.Quote(group)}
	}
	return theirs, nil
}

// scope returns the partitions to move.
func (c *cluster) scope(ctx context.Context, name string, g Target, committed, theirs map[Partition]int64) ([]Partition, error) {
	named := committed
	switch {
	case g.Offsets != nil:
		named = g.Offsets
	case theirs != nil:
		named = theirs
	}
	topics := topicsOf(sortedKeys(named))
	if g.Only != nil {
		topics = nil
		for _, s := range g.Only {
			topics = append(topics, s.Topic)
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
	case g.Offsets != nil:
		return sortedKeys(g.Offsets), nil
	case g.Only == nil && theirs != nil:
		return slices.DeleteFunc(sortedKeys(theirs), func(p Partition) bool { _, ok := c.leader(p); return !ok }), nil
	}
	keys := map[Partition]bool{}
	if g.Only == nil {
		for _, t := range topics {
			for i := range c.topics[t].Partitions {
				keys[Partition{t, i}] = true
			}
		}
		return sortedKeys(keys), nil
	}
	for _, s := range g.Only {
		of := c.topics[s.Topic].Partitions
		if len(of) == 0 {
			return nil, client.MissingTopic(ctx, c.cl, s.Topic)
		}
		if s.Partitions == nil {
			s.Partitions = slices.Collect(maps.Keys(of))
		}
		for _, i := range s.Partitions {
			if _, ok := of[i]; !ok {
				return nil, failure.MissingPartition(s.Topic, i, len(of))
			}
			keys[Partition{s.Topic, i}] = true
		}
	}
	return sortedKeys(keys), nil
}

// wanted returns the new offset of each partition, which may still be outside its log, and notes that explain some of them.
func (c *cluster) wanted(ctx context.Context, g Target, keys []Partition, committed, theirs map[Partition]int64, starts, ends map[Partition]place) (want map[Partition]int64, notes map[Partition]string, err error) {
	want, notes = make(map[Partition]int64, len(keys)), map[Partition]string{}
	stay := func(p Partition, why string) {
		want[p], notes[p] = NoOffset, why
		if at, ok := committed[p]; ok {
			want[p] = at
		}
	}
	ask := map[Partition]int64{} // timestamps
	var current []records.Span   // begin at the group's current records
	for _, p := range keys {
		if from, ok := committed[p]; ok && g.Shift != nil && from < ends[p].offset {
			current = append(current, records.Span{Topic: p.Topic, Partition: p.Index, Start: max(from, starts[p].offset), End: ends[p].offset})
		}
	}
	first, _ := c.firstRecords(ctx, current, records.ReadOptions{Control: true})
	for _, p := range keys {
		from, has := committed[p]
		switch {
		case g.Start:
			want[p] = starts[p].offset
		case g.End:
			want[p] = ends[p].offset
		case g.Offset != nil:
			want[p] = *g.Offset
		case g.Offsets != nil:
			want[p] = g.Offsets[p]
		case theirs != nil:
			if at, ok := theirs[p]; ok {
				want[p] = at
			} else {
				stay(p, "the other group has no offset here")
			}
		case g.Time != nil:
			ask[p] = g.Time.UnixMilli()
		case !has:
			stay(p, "no offset to shift from")
		case g.Records != nil:
			want[p] = max(from+*g.Records, 0)
		case from >= ends[p].offset:
			ask[p] = c.cl.Now().Add(*g.Shift).UnixMilli() // the group has read everything, so its time is now
		default:
			ms, ok := first.time(p, from)
			if !ok {
				return nil, nil, &failure.Error{
					Code: failure.CodeTimeout, What: fmt.Sprintf("could not read the timestamp at offset %d of partition %d of topic %s", from, p.Index, p.Topic),
					Try: "again, or use --to with a time",
				}
			}
			ask[p] = time.UnixMilli(ms).Add(*g.Shift).UnixMilli()
		}
	}
	// Negative timestamps have a special meaning in ListOffsets.
	for p, ms := range ask {
		ask[p] = max(ms, 0)
	}
	places, err := c.places(ctx, ask, readUncommitted)
	if err != nil {
		asked := client.Map(sortedKeys(ask), func(p Partition) string { return p.Topic })
		err = tiers.ExplainSearch(ctx, c.cl, err, slices.Compact(asked)...)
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
func (m *Move) bound() {
	if m.To == NoOffset {
		m.Note = cmp.Or(m.Note, "the offset will be deleted")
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
	if m.From == NoOffset {
		m.Note = cmp.Or(m.Note, "no offset yet")
		return
	}
	at := max(m.Start, min(m.From, m.End))
	m.Again, m.Skipped = max(at-m.To, 0), max(m.To-at, 0)
	if m.Note == "" && at != m.From {
		m.Note = fmt.Sprintf("%d was out of range", m.From)
	}
}

// String describes the selection.
func (s Selection) String() string {
	if s.Partitions == nil {
		return "topic " + s.Topic
	}
	return fmt.Sprintf("partitions %s of topic %s", strings.ReplaceAll(humanize.IDs(s.Partitions), ",", ", "), s.Topic)
}

// Changed returns the moves that change an offset.
func (p *Plan) Changed() []Move {
	var list []Move
	for _, m := range p.Moves {
		if m.From != m.To {
			list = append(list, m)
		}
	}
	return list
}

// Busy returns the failure for a group that has members, which it names.
func (p *Description) Busy(deed string) *failure.Error {
	who := client.Map(p.Members, func(m Member) string {
		return fmt.Sprintf("%s at %s", cmp.Or(m.ClientID, m.MemberID), cmp.Or(m.Host, "an unknown address"))
	})
	return &failure.Error{
		Code: failure.CodeRefused, What: fmt.Sprintf("group %s was not %s", p.Group, deed),
		Why: fmt.Sprintf("it has %s: %s", humanize.Count(len(p.Members), "member"), humanize.Some(who, 3, "and more")),
		Try: "stop its members first; klamm group members " + humanize.Quote(p.Group),
	}
}

// Apply carries out a plan, unless the group has members. undo takes back the moves that succeeded, and fails are about the others.
func Apply(ctx context.Context, cl *client.Client, p Plan) (undo Plan, fails []*failure.Error) {
	undo = Plan{Description: p.Description, Missing: p.Missing}
	changed := p.Changed()
	if len(changed) > 0 && len(p.Members) > 0 {
		return undo, []*failure.Error{p.Busy("moved")}
	}
	commit, away := kadm.Offsets{}, kadm.TopicsSet{}
	for _, m := range changed {
		if m.To == NoOffset {
			away.Add(m.Topic, m.Partition)
		} else {
			commit.Add(kadm.Offset{Topic: m.Topic, Partition: m.Partition, At: m.To, LeaderEpoch: -1})
		}
	}
	result := map[Partition]error{}
	if len(commit) > 0 {
		res, err := cl.Admin.CommitOffsets(ctx, p.Group, commit)
		for _, m := range changed {
			if r, ok := res.Lookup(m.Topic, m.Partition); ok && err == nil {
				result[m.Key()] = r.Err
			} else if m.To != NoOffset {
				result[m.Key()] = cmp.Or(err, error(kerr.UnknownServerError))
			}
		}
	}
	if len(away) > 0 {
		for key, err := range DeleteOffsets(ctx, cl, p.Group, away) {
			result[key] = err
		}
	}
	byError := map[string][]Move{}
	var errs []error
	for _, m := range changed {
		err := result[m.Key()]
		if err == nil {
			undo.Moves = append(undo.Moves, m.Reverse())
			continue
		}
		if byError[err.Error()] == nil {
			errs = append(errs, err)
		}
		byError[err.Error()] = append(byError[err.Error()], m)
	}
	for _, err := range errs {
		first := byError[err.Error()][0]
		f := failure.Wrap(err, "could not move group %s in %s, such as %s", p.Group, humanize.Count(len(byError[err.Error()]), "partition"), first.Key())
		if errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.RebalanceInProgress) || errors.Is(err, kerr.IllegalGeneration) || errors.Is(err, kerr.StaleMemberEpoch) {
			f.Code, f.Why, f.Try = failure.CodeRefused, "a member joined in the meantime", "stop its members first; klamm group members "+humanize.Quote(p.Group)
		}
		fails = append(fails, f)
	}
	return undo, fails
}

// DeleteOffsets deletes committed offsets. The result has the error of each partition, nil if its offset was deleted.
func DeleteOffsets(ctx context.Context, cl *client.Client, group string, which kadm.TopicsSet) map[Partition]error {
	result := map[Partition]error{}
	res, err := cl.Admin.DeleteOffsets(ctx, group, which)
	which.Each(func(topic string, index int32) {
		got, ok := res[topic][index]
		switch {
		case err != nil:
			got = err
		case !ok:
			got = kerr.UnknownServerError
		}
		result[Partition{topic, index}] = got
	})
	return result
}

// Reverse returns the move that undoes m.
func (m Move) Reverse() Move {
	m.From, m.To, m.Again, m.Skipped, m.Note = m.To, m.From, m.Skipped, m.Again, ""
	return m
}

// ParseTarget parses the values of klamm group seek --to, --by, --to-group and --topic.
func ParseTarget(to, by, group string, topics []string, now time.Time) (Target, error) {
	g, err := parsePosition(to, by, group, now)
	if err == nil {
		g.Only, err = ParseTopics(topics)
	}
	return g, err
}

// Route returns the moves that take a group from offsets that the caller knows to a target.
func Route(ctx context.Context, cl *client.Client, name string, from map[Partition]int64, g Target) ([]Move, error) {
	return (&cluster{cl: cl}).route(ctx, name, g, from)
}
