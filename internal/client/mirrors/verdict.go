package mirrors

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
)

// MaxLag is how far the records and the offsets of a mirror may be behind before health and the alerts warn.
const MaxLag = 5 * time.Minute

// Verdict says what a failover would cost now. Commands, health, metrics and the console all show this one.
type Verdict struct {
	// Loses are the records that are not copied, and Repeats those that groups have processed beyond their copied offsets.
	Loses   Amount `json:"loses"`
	Repeats Amount `json:"repeats"`
	// RepeatingGroups are the groups whose copied offsets are not the latest, the oldest first.
	RepeatingGroups []string `json:"repeating_groups"`

	// MissingTopics have no copy, or one that has never been complete.
	MissingTopics []string `json:"missing_topics"`
	// ExcludedTopics have no copy on purpose, so they are no risk.
	ExcludedTopics Excluded `json:"excluded_topics,omitzero"`
	// MissingGroups have no offsets to continue at.
	MissingGroups []string `json:"missing_groups"`
	// MissingUsers cannot log in. Only a standby copies users.
	MissingUsers []string `json:"missing_users"`
	// UsersCompared says that MissingUsers is known.
	UsersCompared bool `json:"users_compared"`

	// CutSeconds is the age of the cut to which a standby returns. It is nil if a failover would be a plain mirror's.
	CutSeconds *int64 `json:"cut_seconds"`

	// AtRisk says that records, offsets or a standby's cut are more than MaxLag behind, or that users are missing. Topics and
	// groups are missing for a moment whenever they are new, so they count only by their age.
	AtRisk bool `json:"at_risk"`
	// Summary says all this in one sentence.
	Summary string `json:"summary"`
}

// Excluded stands for the topics that a mirror leaves out. A mirror of a few topics may leave out too many to store their names.
type Excluded struct {
	Count int `json:"count"`
	// First names a few of them.
	First []string `json:"first"`
}

// NewExcluded shortens a sorted list of names. An empty one becomes the zero value.
func NewExcluded(names []string) Excluded {
	const named = 3
	return Excluded{Count: len(names), First: append([]string(nil), names[:min(len(names), named)]...)}
}

// text names the topics, or returns "" if there are none.
func (e Excluded) text() string {
	if e.Count == 0 {
		return ""
	}

	names := client.Map(e.First, humanize.Quote)
	if more := e.Count - len(names); more > 0 {
		names = append(names, fmt.Sprintf("%d more", more))
	}
	return humanize.Pick(e.Count, "the excluded topic ", "the excluded topics ") + humanize.List(names)
}

// Amount is an upper limit for some records.
type Amount struct {
	// Seconds is the time in which they were written or processed.
	Seconds int64 `json:"seconds"`
	// Offsets is how many offsets they have, or nil if that is not known now.
	Offsets *int64 `json:"offsets"`
}

// judgeAll sets the verdict for a failover that names no topics. Like that, it leaves out the reversed ones if there are others.
func (d *Description) judgeAll(status *Status) {
	topics := slices.DeleteFunc(slices.Clone(d.Topics), func(t TopicDescription) bool { return !t.isCopy })
	missing := slices.Clone(status.MissingTopics)
	excluded := status.ExcludedTopics

	switch forward := slices.DeleteFunc(slices.Clone(topics), func(t TopicDescription) bool { return t.Reversed }); {
	case len(forward) > 0:
		topics = forward
	case len(topics) > 0:
		missing = slices.Clone(status.SourceLacks)
		excluded = status.HomeExcluded
	case len(d.Topics) > 0:
		return
	}

	// A topic that was promoted to the cluster of these originals, and not reversed, has no copy that follows it.
	var stranded bool
	for _, t := range d.Topics {
		if len(topics) > 0 && t.State == StatePromoted && t.Reversed != topics[0].Reversed {
			missing = append(missing, t.Name)
			stranded = true
		}
	}

	d.Failover = d.judge(topics, Verdict{
		MissingTopics:  missing,
		ExcludedTopics: excluded,
		MissingUsers:   status.MissingUsers,
		UsersCompared:  status.UsersCompared,
	})
	d.Failover.AtRisk = d.Failover.AtRisk || stranded && d.Standby

	if slices.ContainsFunc(status.Notes, func(n Note) bool { return n.Kind == KindStandby }) {
		d.Failover.AtRisk = true
		d.Failover.Summary += "; the mirror cannot be a standby, so transactions may be split"
	}
}

// judgeNarrowed replaces the verdict with one for the topics that Narrow has left.
func (d *Description) judgeNarrowed() {
	topics := slices.DeleteFunc(slices.Clone(d.Topics), func(t TopicDescription) bool { return !t.isCopy })
	if d.Failover == nil || len(topics) == 0 {
		d.Failover = nil
		return
	}

	d.Failover = d.judge(topics, Verdict{MissingUsers: d.Failover.MissingUsers, UsersCompared: d.Failover.UsersCompared})
}

// judge returns the verdict for a failover of some topics. known has what the topics and groups do not tell.
func (d *Description) judge(topics []TopicDescription, known Verdict) *Verdict {
	v := &Verdict{
		RepeatingGroups: []string{},
		MissingTopics:   append([]string{}, known.MissingTopics...),
		ExcludedTopics:  known.ExcludedTopics,
		MissingGroups:   []string{},
		MissingUsers:    append([]string{}, known.MissingUsers...),
		UsersCompared:   known.UsersCompared,
	}

	// What has happened since a status that is overdue is unknown, although its topics may show no lag.
	loses := Lag{Offsets: new(int64), Seconds: d.overdueSeconds}
	repeats := Lag{Offsets: new(int64)}
	if d.overdueSeconds > 0 || len(topics) == 0 && d.Offsets == nil {
		loses.Offsets, repeats.Offsets = nil, nil
	}

	reversed := map[string]bool{}
	for _, t := range topics {
		reversed[t.Name] = t.Reversed
		loses.add(t.Lag)
		if t.incomplete {
			v.MissingTopics = append(v.MissingTopics, t.Name)
		}
	}
	slices.Sort(v.MissingTopics)

	oldest := loses.Seconds
	for _, g := range d.groupsMovingWith(reversed) {
		oldest = max(oldest, g.AgeSeconds)
		if g.Missing {
			v.MissingGroups = append(v.MissingGroups, g.Name)
			continue
		}

		repeats.add(Lag{Offsets: g.Repeats, Seconds: g.AgeSeconds})
		if g.AgeSeconds > 0 || g.Repeats != nil && *g.Repeats > 0 {
			v.RepeatingGroups = append(v.RepeatingGroups, g.Name)
		}
	}

	v.Loses = Amount{Seconds: loses.Seconds, Offsets: loses.Offsets}
	v.Repeats = Amount{Seconds: repeats.Seconds, Offsets: repeats.Offsets}
	if d.cutSeconds != nil {
		v.returnToCut(*d.cutSeconds, d.wholeCutSeconds)
		oldest = max(v.Loses.Seconds, v.Repeats.Seconds)
	}

	lacksCut := d.Standby && d.cutSeconds == nil
	v.AtRisk = oldest > int64(MaxLag.Seconds()) || len(v.MissingUsers) > 0 || lacksCut && d.cutOverdue
	v.Summary = v.summarize()
	if lacksCut {
		v.Summary += "; the standby has no cut yet, so exactly-once jobs may count twice"
	}
	return v
}

// returnToCut replaces what depends on the copied offsets, because a standby's groups get those of its cut instead. Whatever
// transactions have written since is set aside, and nobody knows beforehand how much that is. Groups without transactions go
// back to the last whole cut.
func (v *Verdict) returnToCut(seconds, wholeSeconds int64) {
	v.CutSeconds = &seconds
	v.Loses = Amount{Seconds: max(v.Loses.Seconds, seconds)}
	v.Repeats = Amount{Seconds: wholeSeconds}
	v.MissingGroups = []string{}
}

// groupsMovingWith returns the groups that still run where the original of one of some topics is, the oldest offsets first.
// reversed has the direction of each of those topics.
func (d *Description) groupsMovingWith(reversed map[string]bool) (groups []GroupDescription) {
	for _, g := range d.Groups {
		reads := slices.ContainsFunc(g.Topics, func(name string) bool {
			direction, ok := reversed[name]
			return ok && direction == g.Reversed
		})

		unread := len(g.Topics) == 0 // its coordinator has not answered
		if (reads || unread) && (g.State != GroupMoved || g.Missing) {
			groups = append(groups, g)
		}
	}

	slices.SortStableFunc(groups, func(a, b GroupDescription) int { return cmp.Compare(b.AgeSeconds, a.AgeSeconds) })
	return groups
}

func (v *Verdict) summarize() string {
	repeats := v.Repeats.text("work")
	switch {
	case v.CutSeconds == nil:
	case v.Repeats.Seconds > *v.CutSeconds:
		repeats += " that is not exactly-once"
	default:
		repeats = "only work that is not exactly-once"
	}
	if len(v.RepeatingGroups) > 0 {
		repeats += " in " + nameAll("group", v.RepeatingGroups)
	}

	loses := "loses"
	if v.CutSeconds != nil {
		loses = "returns to the cut of " + humanize.Seconds(float64(*v.CutSeconds)) + " ago, loses or sets aside"
	}

	summary := fmt.Sprintf("a failover now %s %s, repeats %s, %s", loses, v.Loses.text("records"), repeats, v.lacksText())
	if !v.UsersCompared {
		summary += ", but logins could not be compared"
	}
	return summary
}

// lacksText returns the last clauses of the summary. Each kind has its own verb, because its names are a list already.
func (v *Verdict) lacksText() string {
	kinds := []string{
		nameAll("topic", v.MissingTopics), nameAll("group", v.MissingGroups), nameAll("login", v.MissingUsers),
		v.ExcludedTopics.text(),
	}
	kinds = slices.DeleteFunc(kinds, func(kind string) bool { return kind == "" })
	if len(kinds) == 0 {
		return "and lacks nothing"
	}

	clauses := client.Map(kinds, func(kind string) string { return "lacks " + kind })
	clauses[len(clauses)-1] = "and " + clauses[len(clauses)-1]
	return strings.Join(clauses, ", ")
}

// text describes the amount. what says what its seconds are of.
func (a Amount) text(what string) string {
	span := "up to " + humanize.Seconds(float64(a.Seconds)) + " of " + what
	counted := a.Offsets != nil && *a.Offsets > 0

	switch {
	case a.Seconds > 0 && counted:
		return span + " (" + humanize.Count(*a.Offsets, "offset") + ")"
	case a.Seconds > 0:
		return span
	case counted:
		return humanize.Count(*a.Offsets, "offset")
	case a.Offsets == nil:
		return "an unknown amount of " + what
	}
	return "nothing"
}

// nameAll returns a noun with some names, as in "groups a and b", or "" if there are none.
func nameAll(noun string, names []string) string {
	if len(names) == 0 {
		return ""
	}
	return humanize.Pick(len(names), noun, noun+"s") + " " + humanize.List(client.Map(names, humanize.Quote))
}
