package mirrors

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/client/humanize"
)

const (
	// ReportInterval is how often the service stores a status although nothing has changed.
	ReportInterval = 15 * time.Second
	// late is the age at which the next status should have arrived. A busy service may need longer, so it is no problem yet.
	late = ReportInterval + 5*time.Second
	// overdue is the age at which a status no longer tells what a failover would lose.
	overdue = 2 * ReportInterval
	// silence is how long a mirror may lack a new status before the service counts as absent.
	silence = 4 * ReportInterval
)

const (
	// tryService is the remedy if no instance runs.
	tryService = "start the service with klamm mirror serve, or add mirror to klamm.services on a node"
	// trySilent also covers an instance that cannot store its status, as when the disks are full.
	trySilent = tryService + "; if it runs, see klamm cluster health"
)

// severity orders states from the best to the worst.
var severity = []string{
	StatePromoted, StateCopying, string(Promoting), string(FailingOver), string(Reversing), string(Resyncing),
	StateStarting, StateWaiting, StatePaused, StateStopped,
}

// describer describes one mirror.
type describer struct {
	*Description
	stored *Stored
	status *Status // never nil
	now    time.Time
	// held is the state and the reason of everything that would otherwise be copying, or empty.
	held, heldReason string
	// silent says for how long the service has not reported, or is empty.
	silent string
	waits  map[PartitionID]string
}

// Describe describes a mirror as of now.
func Describe(m *Stored, now time.Time) *Description {
	d := describer{
		Description: &Description{
			Name:          m.Name,
			Source:        m.Mirror.Properties[keyBrokers],
			SourceCluster: m.Mirror.SourceCluster,
			Config:        m.Mirror.Properties,
			Created:       m.Mirror.Created,
			Lag:           Lag{Offsets: new(int64)},
			Topics:        []TopicDescription{},
			Groups:        []GroupDescription{},
			Notes:         []Note{},
		},
		stored: m,
		status: cmp.Or(m.Status(), &Status{}),
		now:    now,
		waits:  waitsOf(m),
	}
	if !d.status.At.IsZero() {
		d.Checked = &d.status.At
	}
	if age := now.Sub(d.status.At); d.Checked != nil && age > overdue {
		d.overdueSeconds = int64(age.Seconds())
	}

	if m.Mirror.Counterpart && !m.Unreadable() {
		d.findHoldOfCounterpart()
	} else {
		d.findHold()
	}

	for _, name := range slices.Sorted(maps.Keys(m.Topics)) {
		t := d.topic(name)
		d.Topics = append(d.Topics, t)
		d.Lag.add(t.Lag)
		worsen(&d.State, &d.Reason, t.State, t.Reason)
	}
	if d.State != StatePromoted || m.Mirror.Paused {
		worsen(&d.State, &d.Reason, cmp.Or(d.held, StateCopying), d.heldReason)
	}

	d.addGroups()
	d.Notes = append(d.Notes, d.status.Notes...)
	d.deliveries = d.status.Deliveries
	d.findCut()
	d.judgeAll(d.status)
	return d.Description
}

// Silence returns the age of the last status if the next one is late, and otherwise 0. The description may then be outdated.
func (d *Description) Silence(now time.Time) time.Duration {
	if d.Checked == nil || d.State == StatePromoted || now.Sub(*d.Checked) <= late {
		return 0
	}

	return now.Sub(*d.Checked)
}

// findHold finds what keeps the whole mirror from copying.
func (d *describer) findHold() {
	m := d.stored.Mirror
	_, unusable := d.stored.Definition()
	if quiet := d.now.Sub(cmp.Or(d.status.At, m.Created)); quiet > silence {
		d.silent = "the mirror service has not reported for " + humanize.Duration(quiet.Round(time.Second))
	}

	switch {
	case unusable != nil:
		d.hold(StateStopped, unusable.Error(), "use the release that wrote it", true)
	case m.Restored:
		try := "klamm mirror resume " + d.Name + ", once no other cluster runs this mirror"
		d.hold(StatePaused, "the cluster was restored", try, true)
	case m.Paused:
		d.hold(StatePaused, "an operator has paused it", "klamm mirror resume "+d.Name, false)
	case d.silent != "":
		d.hold(StateWaiting, d.silent, trySilent, true)
	case d.status.Problem != nil:
		d.hold(StateWaiting, d.status.Problem.What, d.status.Problem.Try, d.status.Problem.Problem)
	case !d.status.Listed:
		d.held, d.Offsets = StateStarting, nil
	}
}

func (d *describer) hold(state, reason, try string, problem bool) {
	d.held, d.heldReason = state, reason
	d.Notes = append(d.Notes, Note{Kind: "mirror", Name: d.Name, What: reason, Try: try, Problem: problem})
}

func (d *describer) problem(kind, name, what, try string) {
	d.Notes = append(d.Notes, Note{Kind: kind, Name: name, What: what, Try: try, Problem: true})
}

func (d *describer) topic(name string) TopicDescription {
	record := d.stored.Topics[name]
	t := TopicDescription{
		Name:       name,
		State:      string(record.Phase),
		Reversed:   record.Reversed,
		Lag:        Lag{Offsets: new(int64)},
		Partitions: []PartitionDescription{},
		Aborted:    []Transaction{},
	}
	t.isCopy = record.Flows() || record.Phase == Resyncing
	if record.Refusal != nil {
		d.Notes = append(d.Notes, *record.Refusal)
	}
	if record.SideTopic != "" {
		what := "the old primary had records that never reached the standby; they are in its topic " + record.SideTopic
		d.Notes = append(d.Notes, Note{Kind: "topic", Name: name, What: what})
	}
	if record.Phase == Promoted {
		t.Aborted = append(t.Aborted, record.Cut.Aborted...)
		t.Rewind = record.Cut.Rewind
		for i, end := range record.Cut.Original {
			p := PartitionDescription{
				Partition: int32(i),
				State:     StatePromoted,
				End:       end,
				Copied:    end,
				Lag:       Lag{Offsets: new(int64)},
			}
			t.Partitions = append(t.Partitions, p)
		}
		return t
	}

	status, reported := d.status.Topics[name]
	if !reported || status.Round != record.Round {
		status, t.Offsets = TopicStatus{}, nil
	}
	if status.Phase == record.Phase {
		t.Reason = status.Waiting
	}
	if d.silent != "" && record.Phase != Copying {
		t.Reason = d.silent
		if d.heldReason != d.silent { // a pause explains why nothing is copied, but not why a step stalls
			d.problem("topic", name, "it is still "+t.State+": "+d.silent, trySilent)
		}
	}

	t.incomplete = record.Phase == Resyncing || record.Since.IsZero() && len(status.Ends) == 0
	for i := range status.Ends {
		id := PartitionID{name, int32(i)}
		if record.Since.IsZero() && !d.stored.Partition(id).Whole && status.Complete[i] != 0 {
			t.incomplete = true
		}

		p := d.partition(id, status)
		t.Partitions = append(t.Partitions, p)
		t.Lag.add(p.Lag)
		if record.Phase == Copying || record.Phase == Promoting {
			worsen(&t.State, &t.Reason, p.State, p.Reason)
		}
	}

	switch {
	case record.Stop != "" && (record.Phase == Copying || record.Phase == Promoting):
		t.State, t.Reason = StateStopped, record.Stop
		d.problem("topic", name, record.Stop, d.tryStopped(name))
	case record.Phase == Copying && len(t.Partitions) == 0:
		t.State, t.Reason = cmp.Or(d.held, StateStarting), d.heldReason
	}
	return t
}

func (d *describer) partition(id PartitionID, status TopicStatus) PartitionDescription {
	p := PartitionDescription{
		Partition: id.Index,
		State:     StateCopying,
		End:       status.Ends[id.Index],
		Copied:    status.Copied[id.Index],
	}

	complete := status.Complete[id.Index]
	if d.held != "" && d.held != StateStarting && complete == 0 {
		complete = d.status.At.Unix()
	}
	if complete > 0 {
		p.Seconds = max(d.now.Unix()-complete, 0)
	}

	// An old status would show a mirror that nobody runs as being up to date.
	if p.End >= 0 && p.Copied >= 0 && d.now.Sub(d.status.At) <= overdue {
		p.Offsets = new(max(p.End-p.Copied, 0))
	}

	record := d.stored.Partition(id)
	if record.Skipped > 0 {
		what := "the original deleted " + humanize.Count(record.Skipped, "offset") + " before they were copied"
		if IsRepartition(id.Topic) {
			what += "; that is normal, because a stream application deletes what it has read from a repartition topic"
		} else if record.Finished {
			what += "; that is normal, because Klamm deletes jobs and delayed records once they are finished"
		}
		d.Notes = append(d.Notes, Note{Kind: "partition", Name: id.String(), What: what})
	}

	switch stop := record.Stop; {
	case d.stored.Topics[id.Topic].Stop != "":
		p.State, p.Reason = StateStopped, d.stored.Topics[id.Topic].Stop
	case stop != "":
		p.State, p.Reason = StateStopped, stop
		d.problem("partition", id.String(), stop, d.tryStopped(id.Topic))
	case d.held != "":
		p.State, p.Reason = d.held, d.heldReason
	case d.waits[id] != "":
		p.State, p.Reason = StateWaiting, d.waits[id]
		d.problem("partition", id.String(), p.Reason, "")
	}
	return p
}

func (d *describer) tryStopped(topic string) string {
	return fmt.Sprintf("klamm mirror failover %[1]s %[2]s keeps what is copied; klamm mirror resync %[1]s %[2]s copies it again",
		d.Name, topic)
}

func (d *describer) addGroups() {
	reversed := slices.ContainsFunc(d.Topics, func(t TopicDescription) bool { return t.Reversed })
	for _, g := range d.status.Groups {
		if g.State == GroupMoved && reversed { // the status is older than the reversal, after which no group is left alone
			g.State, g.Reason, g.Reversed = GroupWaiting, "its offsets have not been copied back yet", true
		}
		switch {
		case d.held == "" || g.State == GroupMoved:
		case d.failedOver(g.Topics): // no more offsets will come, so there is nothing to wait for
			g.State, g.Reason = GroupReady, "it continues at the offsets that were copied before the failover"
		default:
			g.State, g.Reason = GroupWaiting, cmp.Or(d.heldReason, "the mirror is starting")
		}
		if i := slices.IndexFunc(g.Topics, d.replaced); i >= 0 && (g.State == GroupReady || g.State == GroupRunning) {
			g.State, g.Reason = GroupWaiting, "its offsets wait until topic "+g.Topics[i]+" is copied again"
		}
		if g.State == GroupSplit {
			d.problem("group", g.Name, g.Reason, "stop its members in one cluster")
		}

		g.AgeSeconds = d.ageOf(g)
		d.Groups = append(d.Groups, g)
	}
}

// ageOf returns the age of a group's copied offsets in seconds.
func (d *describer) ageOf(g GroupDescription) int64 {
	asOf := g.AsOf
	if asOf.IsZero() && d.held != "" && g.State != GroupMoved {
		asOf = d.status.At // it may have committed since
	}

	if asOf.IsZero() || d.failedOver(g.Topics) {
		return 0
	}
	return max(d.now.Unix()-asOf.Unix(), 0)
}

// replaced reports whether the copy that the status is about may be deleted, and with it the offsets of its groups.
func (d *describer) replaced(topic string) bool {
	t := d.stored.Topics[topic]
	status, reported := d.status.Topics[topic]
	return t != nil && (t.Phase == Resyncing || reported && status.Round != t.Round)
}

// failedOver reports whether there are some topics, and a failover has promoted them all.
func (d *describer) failedOver(topics []string) bool {
	return len(topics) > 0 && !slices.ContainsFunc(topics, func(name string) bool {
		t := d.stored.Topics[name]
		return t == nil || t.Phase != Promoted || !t.Cut.Failover
	})
}

func waitsOf(m *Stored) map[PartitionID]string {
	reasons := map[PartitionID]string{}
	for _, instance := range m.Waits {
		for _, w := range instance.Waits {
			for _, index := range w.Partitions {
				reasons[PartitionID{w.Topic, index}] = w.Reason
			}
		}
	}
	return reasons
}

// worsen replaces a state and its reason if another state is worse.
func worsen(state, reason *string, other, otherReason string) {
	if slices.Index(severity, other) > slices.Index(severity, *state) {
		*state, *reason = other, otherReason
	}
}

// add adds the lag of a part. A sum with an unknown part is unknown.
func (l *Lag) add(part Lag) {
	l.Seconds = max(l.Seconds, part.Seconds)
	if l.Offsets == nil || part.Offsets == nil {
		l.Offsets = nil
		return
	}
	*l.Offsets += *part.Offsets
}
