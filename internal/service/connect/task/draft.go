package task

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/kafka/frontier"
)

// maxDifferences bounds the size of a table's record. One is enough for a notice.
const maxDifferences = 3

// draft is the frontier that a task will commit next. It decides, and does no I/O.
type draft struct {
	*frontier.Frontier
	// changedTopics and changedTables are those that differ from the last commit.
	changedTopics, changedTables map[string]bool
	// behind has the topics with records after their End.
	behind map[string]bool
	// unsettled has the tables with a snapshot, or with progress that waits for the end of a transaction.
	unsettled map[string]bool
}

func newDraft(f *frontier.Frontier) *draft {
	d := &draft{
		Frontier:      f,
		changedTopics: map[string]bool{},
		changedTables: map[string]bool{},
		behind:        map[string]bool{},
		unsettled:     map[string]bool{},
	}
	for name := range f.Tables {
		d.unsettled[name] = true
	}

	return d
}

// adopt takes a topic as it is before the task writes to it. Its records up to some ends count as the task's own, because
// an earlier task may have written them without a frontier. A topic that no longer exists has no ends.
func (d *draft) adopt(name string, id [16]byte, ends []int64, now time.Time) {
	old, t := d.Topics[name], &frontier.Topic{ID: id[:]}
	if old == nil && ends == nil {
		return
	}

	for _, end := range ends {
		t.Partitions = append(t.Partitions, frontier.Offsets{End: end, Written: end})
	}

	// The id says nothing about the records. A restore or a mirror changes it, and an unclean election keeps it.
	if old != nil && lacksRecords(old, t) {
		d.noteLoss(name, now)
	} else if old != nil {
		for i := range t.Partitions {
			t.Partitions[i].End = old.At(i).End
		}
	}

	if ends == nil {
		delete(d.Topics, name)
		delete(d.behind, name)
		d.changedTopics[name] = true
		return
	}

	d.Topics[name] = t
	d.behind[name] = true
	if old == nil || !bytes.Equal(old.ID, t.ID) || !slices.Equal(old.Partitions, t.Partitions) {
		d.changedTopics[name] = true
	}
}

func lacksRecords(old, current *frontier.Topic) bool {
	for i, p := range old.Partitions {
		if current.At(i).Written < p.Written {
			return true
		}
	}

	return false
}

func (d *draft) noteLoss(topic string, now time.Time) {
	for name, t := range d.Tables {
		if slices.Contains(t.Topics, topic) {
			d.differ(name, now, fmt.Sprintf("topic %s was deleted or has lost records", topic))
		}
	}
}

// restate takes the first events of a task, which tell all that is captured and being copied.
func (d *draft) restate(events []connect.TableEvent, now time.Time) {
	captured, copying := map[string]bool{}, map[string]bool{}
	for _, e := range events {
		isCopying := e.Kind == connect.TableLoading || e.Kind == connect.TableReloading
		captured[e.Table.Topic] = true
		copying[e.Table.Topic] = copying[e.Table.Topic] || isCopying
	}

	for name, t := range d.Tables {
		if !captured[name] && !t.Excluded {
			d.change(name).Excluded = true
		}
		if t.Copying != "" && !t.Progress.Ended && !copying[name] {
			d.change(name).Progress = frontier.CopyProgress{Ended: true}
			d.differ(name, now, "a snapshot was left unfinished, or finished by a worker that reports no frontier")
		}
	}
}

// declare applies the events that may be committed before their records: they only make readers more careful.
func (d *draft) declare(events []connect.TableEvent) {
	for _, e := range events {
		name := e.Table.Topic
		if name == "" {
			continue
		}

		origin := frontier.OriginOf(e.Table.Server, e.Table.Schema, e.Table.Name)
		isNew := d.Tables[name] == nil || d.Tables[name].Excluded
		if d.Tables[name] == nil {
			// What has happened to all tables before this one was captured does not concern it.
			d.Tables[name] = &frontier.Table{Repaired: latest(d.Differences)}
		}
		if t := d.Tables[name]; t.Origin != origin || t.Excluded {
			d.change(name).Origin = origin
			t.Name = e.Table.Schema + "." + e.Table.Name
			t.Excluded = false
		}

		switch {
		case e.Kind == connect.TableLoading:
			d.setCopying(name, frontier.Snapshot)
		case e.Kind == connect.TableSelected && isNew && d.State != "": // a first frontier knows no table
			d.differ(name, e.Time, "the table was added to the connector's filters, and its earlier rows were not copied")
		case e.Kind == connect.TableDescribed:
			d.describe(name, e)
		case e.Kind == connect.TableTyped:
			d.retype(name, e.Families)
		}
	}
}

// retype compares the families of a table's columns with the stored ones.
func (d *draft) retype(name string, families map[string]string) {
	t := d.Tables[name]
	if maps.Equal(t.Families, families) {
		return
	}

	for _, column := range slices.Sorted(maps.Keys(families)) {
		if old := t.Families[column]; old != "" && old != families[column] && t.Topics != nil {
			t.Retyped = fmt.Sprintf("the type of its column %s has changed from %s to %s", column, old, families[column])
		}
	}
	d.change(name).Families = families
}

// describe compares a table's key with the stored one, so it also notices what has changed while no task was running, and
// a new setting for the key.
func (d *draft) describe(name string, e connect.TableEvent) {
	t := d.Tables[name]
	if e.Types != nil && (t.Types == nil || !maps.Equal(t.Types, e.Types)) {
		d.change(name).Types = e.Types
	}

	key := append([]string{}, slices.Sorted(slices.Values(e.Key))...)
	if t.Key != nil && slices.Equal(t.Key, key) {
		return
	}

	if t.Key != nil && t.Topics != nil {
		const reason = "its key was (%s) and is now (%s), so the table has to be declared again after the copy"
		d.differ(name, e.Time, fmt.Sprintf(reason, strings.Join(t.Key, ", "), strings.Join(key, ", ")))
	}
	d.change(name).Key = key
}

func latest(differences []frontier.Difference) int64 {
	if len(differences) == 0 {
		return 0
	}

	return differences[len(differences)-1].At
}

// apply applies an event whose table is declared.
func (d *draft) apply(e connect.TableEvent) {
	switch {
	case e.Table.Topic != "":
		d.applyToTable(e.Table.Topic, e)
	case e.Kind == connect.TableDiffers:
		d.Differences, _ = withDifference(d.Differences, e.Time.UnixMicro(), e.Reason)
	case e.Kind == connect.TableAccepted:
		d.Differences = nil
	}
}

func (d *draft) applyToTable(name string, e connect.TableEvent) {
	switch e.Kind {
	case connect.TableLoading:
		d.setCopying(name, frontier.Snapshot)
	case connect.TableReloading:
		if t := d.Tables[name]; t.Copying != frontier.Snapshot || t.Progress.Ended {
			d.setCopying(name, frontier.Incremental)
		}
	case connect.TableCopyBegan:
		p := &d.change(name).Progress
		p.Began = e.Time.UnixMicro()
		p.Lossy = false
	case connect.TableCopied, connect.TableReplaced:
		p := &d.change(name).Progress
		p.Repaired = max(p.Repaired, p.Began)
		if e.Kind == connect.TableReplaced && !p.Lossy {
			// An event may tell its time only in milliseconds, and must not seem older than the copy then.
			p.Replaced = max(p.Replaced, p.Began-p.Began%1000)
		}
		p.Began = 0
	case connect.TableCopyEnded:
		p := &d.change(name).Progress
		p.Began = 0
		p.Lossy = false
		p.Ended = true
	case connect.TableDiffers:
		d.differ(name, e.Time, e.Reason)
	case connect.TableAccepted:
		d.change(name).Repaired = max(d.Tables[name].Repaired, e.Time.UnixMicro())
		d.Tables[name].Retyped = ""
	}
}

func (d *draft) setCopying(name string, copying frontier.Copy) {
	t := d.change(name)
	t.Copying = copying
	t.Progress.Ended = false
}

func (d *draft) differ(name string, at time.Time, reason string) {
	if differences, isNew := withDifference(d.Tables[name].Differences, at.UnixMicro(), reason); isNew {
		d.change(name).Differences = differences
	}
}

// withDifference returns the latest differences, with each reason once.
func withDifference(list []frontier.Difference, at int64, reason string) (_ []frontier.Difference, isNew bool) {
	if slices.ContainsFunc(list, func(d frontier.Difference) bool { return d.Reason == reason && d.At >= at }) {
		return list, false
	}

	list = slices.DeleteFunc(slices.Clone(list), func(d frontier.Difference) bool { return d.Reason == reason })
	i := slices.IndexFunc(list, func(d frontier.Difference) bool { return d.At > at })
	if i < 0 {
		i = len(list)
	}

	list = slices.Insert(list, i, frontier.Difference{At: at, Reason: reason})
	return list[max(0, len(list)-maxDifferences):], true
}

// route notes that an event of a table goes to a topic. It may have been captured as early as some time.
func (d *draft) route(name, topic string, since time.Time) {
	t := d.Tables[name]
	if !slices.Contains(t.Topics, topic) {
		d.change(name).Topics = append(t.Topics, topic)
	}

	// If this worker's clock is behind the one that has timed the snapshot, its events would count as replaced.
	at, p := since.UnixMilli()*1000, &t.Progress
	if t.Replaced > at || p.Replaced > at || p.Began > at+1000 {
		d.change(name).Replaced = min(t.Replaced, at)
		p.Replaced = min(p.Replaced, at)
		p.Began = min(p.Began, at)
	}
}

// drop notes that a transform has dropped an event of a table.
func (d *draft) drop(name string) {
	if p := d.Tables[name].Progress; p.Began != 0 && !p.Lossy {
		d.change(name).Progress.Lossy = true
	}
}

// wrote takes the offsets after the task's last records in a topic, which are 0 where it has written none.
func (d *draft) wrote(topic string, ends []int64) {
	t := d.Topics[topic]
	for i, end := range ends {
		if i == len(t.Partitions) {
			t.Partitions = append(t.Partitions, frontier.Offsets{})
		}
		if p := &t.Partitions[i]; end > p.Written {
			p.Written = end
			p.Markers = 1
		}
	}

	d.behind[topic] = true
	d.changedTopics[topic] = true
}

// advance moves the frontier to what is written, which is the end of a transaction of the database.
func (d *draft) advance(sourceTime time.Time) {
	loading, isRepeated := d.loading()
	if isRepeated {
		return // readers keep the state from before the snapshot
	}

	for name := range d.behind {
		if loading[name] {
			continue
		}

		delete(d.behind, name)
		for i, p := range d.Topics[name].Partitions {
			if p.End != p.Written {
				d.Topics[name].Partitions[i].End = p.Written
				d.changedTopics[name] = true
			}
		}
	}

	for name := range d.unsettled {
		d.settle(name, loading)
	}
	if !sourceTime.IsZero() {
		d.SourceTime = max(d.SourceTime, sourceTime.UnixMicro())
	}
}

// loading returns the topics that a snapshot has yet to finish, and whether one of them has records from before it.
func (d *draft) loading() (topics map[string]bool, isRepeated bool) {
	topics = map[string]bool{}
	for name := range d.unsettled {
		t := d.Tables[name]
		if t.Copying != frontier.Snapshot || t.Progress.Ended {
			continue
		}

		for _, topic := range t.Topics {
			topics[topic] = true
			if offsets := d.Topics[topic]; offsets != nil {
				hasRecords := func(p frontier.Offsets) bool { return p.End > 0 }
				isRepeated = isRepeated || slices.ContainsFunc(offsets.Partitions, hasRecords)
			}
		}
	}

	return topics, isRepeated
}

// settle makes a table's progress visible, unless its topic stays behind for another table.
func (d *draft) settle(name string, loading map[string]bool) {
	t := d.Tables[name]
	if slices.ContainsFunc(t.Topics, func(topic string) bool { return loading[topic] }) {
		return
	}

	if p := t.Progress; p.Repaired != 0 || p.Replaced != 0 || p.Ended {
		d.change(name).Progress = frontier.CopyProgress{Began: p.Began, Lossy: p.Lossy}
		t.Repaired = max(t.Repaired, p.Repaired)
		t.Replaced = max(t.Replaced, p.Replaced)
		if p.Ended {
			t.Copying = ""
		}
	}

	if t.Copying != frontier.Snapshot {
		delete(d.unsettled, name)
	}
}

// change returns a table that the caller changes.
func (d *draft) change(name string) *frontier.Table {
	d.changedTables[name] = true
	d.unsettled[name] = true
	return d.Tables[name]
}

func (d *draft) hasChanges() bool { return len(d.changedTopics)+len(d.changedTables) > 0 }

// take returns the records for the next commit.
func (d *draft) take(now time.Time) []*kgo.Record {
	d.WrittenAt = now.UnixMicro()
	records := d.Records(slices.Sorted(maps.Keys(d.changedTopics)), slices.Sorted(maps.Keys(d.changedTables)))

	clear(d.changedTopics)
	clear(d.changedTables)
	return records
}
