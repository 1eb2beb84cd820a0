// Package offsets copies the offsets of groups from the cluster that they run in to the other one.
//
// The caller takes a Reading, waits until the records behind it are copied, and then has it applied. Which cluster a group runs
// in is decided in owner.go.
package offsets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/protocol/mirroring"
)

const (
	// recordsPerWrite keeps a write to the stored state below its limit.
	recordsPerWrite = 200
	// groupsPerStep is how many groups Apply looks at, records and commits before it goes on. If it runs out of time, the next
	// call then has less to do.
	groupsPerStep = 400
	// timePerGroup is what reading or copying a group with hundreds of offsets may take on a busy machine.
	timePerGroup = 4 * time.Millisecond
	// parallelCommits is how many groups commit at a time.
	parallelCommits = 16
)

var (
	// ErrStays says that an offset is not copied, and that the group need not wait for it.
	ErrStays = errors.New("the offset is not copied")

	errRaced = errors.New("another instance or a step has come in between")
)

// Translate returns what an offset of one cluster is in the other. toHome says that the source has it.
type Translate func(id mirrors.PartitionID, offset int64, toHome bool) (int64, error)

// Mover copies the offsets of one mirror's groups. One goroutine may use it.
type Mover struct {
	Handle       mirrors.Handle
	Definition   *mirrors.Definition
	Source, Home *client.Client
	// AsOf has for each group the time of the latest reading whose offsets are copied. The caller may fill it before the first
	// reading, with what an earlier Mover has described.
	AsOf map[string]time.Time

	groups   int // in the latest lists of both clusters
	latest   *Reading
	failures map[string]error // of each group's latest commit

	// Another instance stores a group's record before it commits offsets, which may be newer than this one's readings. known has
	// the records as this one has last read or written them, and validFrom the first reading after another one's write.
	known     map[string]*mirrors.Group
	validFrom map[string]int
	readings  int
	// answered has the records whose last commit this instance has seen succeed.
	answered map[string]*mirrors.Group
	// applied has the number of the newest reading that Apply has got for each group.
	applied map[string]int
}

// Reading is the groups of both clusters at one time.
type Reading struct {
	number int
	at     time.Time
	topics map[string]*mirrors.Topic
	// back says that offsets are also copied to the source.
	back         bool
	types        map[string]string
	source, home map[string]*presence
}

// Read reads the groups' offsets in some topics, and stores which groups have moved.
func (m *Mover) Read(ctx context.Context, topics map[string]*mirrors.Topic) (*Reading, error) {
	r := &Reading{at: time.Now().UTC(), topics: topics, types: map[string]string{}}
	for _, t := range topics {
		r.back = r.back || t.Reversed
	}

	// The records come first. Another instance stores one before it commits, so a later one might explain what is read.
	records, err := m.records(ctx)
	if err != nil {
		return nil, err
	}
	m.begin(r, records)

	inSource, err := m.list(ctx, m.Source)
	if err != nil {
		return nil, fmt.Errorf("in the source, %w", err)
	}
	atHome, err := m.list(ctx, m.Home)
	if err != nil {
		return nil, err
	}

	for name := range records {
		if m.Definition.CopiesGroup(name) {
			r.types[name] = typeConsumer
		}
	}
	for name, g := range atHome {
		if r.back || records[name] != nil {
			r.types[name] = g.kind()
		}
	}
	for name, g := range inSource {
		r.types[name] = g.kind()
	}

	m.groups = len(r.types)

	var reading sync.WaitGroup
	reading.Go(func() { r.source = read(ctx, m.Source, r.types, inSource, topics) })
	r.home = read(ctx, m.Home, r.types, atHome, topics)
	reading.Wait()

	previous := m.latest
	m.latest = r
	m.forgetOthers(r)
	return r, m.noteMoves(ctx, r, previous, records)
}

// forgetOthers forgets the groups that a reading lacks.
func (m *Mover) forgetOthers(r *Reading) {
	asOf, applied := map[string]time.Time{}, map[string]int{}
	for name := range r.types {
		asOf[name] = cmp.Or(m.AsOf[name], r.at)
		applied[name] = m.applied[name]
	}

	m.AsOf = asOf
	m.applied = applied
}

// Only returns a reading with some of the groups.
func (r *Reading) Only(keep func(group string) bool) *Reading {
	part := *r
	part.types = map[string]string{}
	part.source = map[string]*presence{}
	part.home = map[string]*presence{}

	for name, kind := range r.types {
		if keep(name) {
			part.types[name] = kind
			part.source[name] = r.source[name]
			part.home[name] = r.home[name]
		}
	}
	return &part
}

// Groups yields each group of the source, or else of the home, and whether it has members there.
func (r *Reading) Groups(inSource bool) iter.Seq2[string, bool] {
	groups, _ := r.sides(inSource)
	return func(yield func(string, bool) bool) {
		for name, p := range groups {
			if !yield(name, p.members) {
				return
			}
		}
	}
}

// Topics returns the topics in which a group has offsets in either cluster.
func (r *Reading) Topics(group string) []string {
	if r.types[group] == "" {
		return nil
	}
	return topicsOf(r.source[group], r.home[group])
}

// ExtraTime returns how much longer Read or Apply may take because of the number of groups. The Mover may be nil.
func (m *Mover) ExtraTime() time.Duration {
	if m == nil {
		return 0
	}
	return time.Duration(m.groups) * timePerGroup
}

// begin numbers a reading, and notes which records somebody else has written since the previous one.
func (m *Mover) begin(r *Reading, records map[string]*mirrors.Group) {
	m.readings++
	r.number = m.readings

	validFrom := map[string]int{}
	for name, record := range records {
		validFrom[name] = m.validFrom[name]
		if !sameRecord(record, m.known[name]) {
			validFrom[name] = r.number
		}
	}

	m.known, m.validFrom = map[string]*mirrors.Group{}, validFrom
	maps.Copy(m.known, records)

	answered := map[string]*mirrors.Group{}
	for name := range records {
		answered[name] = m.answered[name]
	}
	m.answered = answered
}

func (l listing) kind() string {
	if l.share {
		return typeShare
	}
	return typeConsumer
}

// records returns the current records of the groups.
func (m *Mover) records(ctx context.Context) (records map[string]*mirrors.Group, err error) {
	err = m.Handle.Read(ctx, func(stored *mirrors.Stored) { records = maps.Clone(stored.Groups) })
	return records, err
}

func (m *Mover) noteMoves(ctx context.Context, r, previous *Reading, records map[string]*mirrors.Group) error {
	changed := map[string]*mirrors.Group{}
	for name := range r.types {
		if len(r.source[name].offsets)+len(r.home[name].offsets) == 0 && records[name] == nil {
			continue
		}

		next := nextRecord(records[name], r.source[name], r.home[name], r.topics)
		if next = r.withSourceOffsets(name, next, previous); next != records[name] {
			changed[name] = next
		}
	}

	_, err := m.replace(ctx, r, records, changed)
	return err
}

// replace stores records in place of old ones. It returns the groups whose records were no longer those, or all if the
// reading is outdated.
func (m *Mover) replace(ctx context.Context, r *Reading, old, next map[string]*mirrors.Group) (raced map[string]bool, err error) {
	raced = map[string]bool{}
	for names := range slices.Chunk(slices.Collect(maps.Keys(next)), recordsPerWrite) {
		err := m.Handle.Update(ctx, func(stored *mirrors.Stored) (records []statelog.Record) {
			outdated := r.outdated(stored)
			for _, name := range names {
				if raced[name] = outdated || stored.Groups[name] != old[name]; !raced[name] {
					records = append(records, stored.PutGroup(name, next[name]))
				}
			}
			return records
		})
		if err != nil {
			return nil, err
		}

		for _, name := range names {
			if !raced[name] {
				m.known[name] = next[name]
			}
		}
	}
	return raced, nil
}

// outdated reports whether a topic has been added, reversed or copied anew since the reading. A record that left out the offsets
// in a new topic would make them look like the group's own.
func (r *Reading) outdated(stored *mirrors.Stored) bool {
	for name, now := range stored.Topics {
		if then := r.topics[name]; then == nil || now.Round != then.Round {
			return true
		}
	}
	return false
}

// sides returns the cluster that offsets are copied from, and the other one.
func (r *Reading) sides(toHome bool) (from, to map[string]*presence) {
	if toHome {
		return r.source, r.home
	}
	return r.home, r.source
}

// follows reports whether the offsets of a group are copied in a direction.
func (r *Reading) follows(record *mirrors.Group, toHome bool) bool {
	if record != nil && record.Home {
		return !toHome && r.back
	}
	return toHome
}

// Apply copies the offsets of a reading in one direction. Its error names the first group that could not be copied.
func (m *Mover) Apply(ctx context.Context, r *Reading, toHome bool, translate Translate) error {
	records, err := m.records(ctx)
	if err != nil {
		return err
	}

	from, _ := r.sides(toHome)
	_, to := m.latest.sides(toHome)
	failures := map[string]error{}
	wanted := map[string]commits{}
	for name, p := range from {
		// The caller keeps readings of different ages for different groups. If it learns what a group depends on, it may apply a
		// new reading while an older one still has the group. That one would later take the offsets back.
		if !r.follows(records[name], toHome) || r.number < m.applied[name] {
			continue
		}
		m.applied[name] = r.number

		offsets, err := p.translated(translate, toHome)
		failures[name] = err

		// Most groups have not moved since the last copy, and need no second look.
		copied := !unseen(records[name]) && !m.overtaken(r, name, records[name]) && to[name].has(offsets)
		if len(offsets) > 0 && !copied {
			wanted[name] = offsets
		} else if err == nil {
			m.noteCopied(name, r)
		}
	}

	if len(wanted) > 0 {
		a := &applying{Mover: m, toHome: toHome, types: r.types, records: records, failures: failures}
		if err := a.run(ctx, r, wanted); err != nil {
			return err
		}
	}

	if m.failures == nil {
		m.failures = map[string]error{}
	}
	maps.Copy(m.failures, failures)
	for _, name := range slices.Sorted(maps.Keys(failures)) {
		if failures[name] != nil {
			return fmt.Errorf("group %s: %w", name, failures[name])
		}
	}
	return nil
}

// noteCopied notes that the other cluster has the offsets that a group had in a reading.
func (m *Mover) noteCopied(name string, r *Reading) {
	if r.at.After(m.AsOf[name]) {
		m.AsOf[name] = r.at
	}
}

// overtaken reports whether another instance has written a group's record since a reading.
func (m *Mover) overtaken(r *Reading, name string, record *mirrors.Group) bool {
	return r.number < m.validFrom[name] || !sameRecord(record, m.known[name])
}

// translated returns the offsets that the other cluster should have, and why some are missing.
func (p *presence) translated(translate Translate, toHome bool) (offsets commits, missing error) {
	if p.err != nil {
		return nil, p.err
	}

	offsets = make(commits, 0, len(p.offsets))
	for _, c := range p.offsets {
		at, err := translate(offsetOf(c).PartitionID, c.Offset, toHome)
		if err == nil {
			c.Offset = at
			offsets = append(offsets, c)
		} else if !errors.Is(err, ErrStays) {
			missing = cmp.Or(missing, err)
		}
	}
	return offsets, missing
}

// has reports whether a cluster is known to have all wanted offsets. p may be nil.
func (p *presence) has(wanted commits) bool {
	return p != nil && p.err == nil && len(p.lacking(wanted)) == 0
}

// lacking returns the wanted offsets that a cluster does not have.
func (p *presence) lacking(wanted commits) (lacking commits) {
	for _, c := range wanted {
		if has, ok := p.offsets.find(c); !ok || has.Offset != c.Offset || has.Metadata != c.Metadata {
			lacking = append(lacking, c)
		}
	}
	return lacking
}

// applying is one call of Apply.
type applying struct {
	*Mover
	toHome   bool
	types    map[string]string
	records  map[string]*mirrors.Group
	failures map[string]error
}

func (a *applying) run(ctx context.Context, r *Reading, wanted map[string]commits) error {
	cl := a.Source
	if a.toHome {
		cl = a.Home
	}

	// In a random order, no group is always among those for which the time runs out.
	for names := range slices.Chunk(slices.Collect(maps.Keys(wanted)), groupsPerStep) {
		if err := a.step(ctx, cl, a.withNewTopics(r), names, wanted); err != nil {
			return err
		}
	}
	return nil
}

// step copies the wanted offsets of some groups to a cluster.
func (a *applying) step(ctx context.Context, cl *client.Client, r *Reading, names []string, wanted map[string]commits) error {
	types := map[string]string{}
	for _, name := range names {
		types[name] = a.types[name]
	}

	// The reading may be old, and a group may have moved since.
	listed, err := a.list(ctx, cl)
	if err != nil {
		return err
	}
	present := read(ctx, cl, types, listed, r.topics)

	next, due := map[string]*mirrors.Group{}, map[string]commits{}
	for name, p := range present {
		record := a.records[name]
		switch lacking := p.lacking(wanted[name]); {
		case p.err != nil:
			a.failures[name] = p.err
		case p.members, !unseen(record) && p.taken(record):
		case !unseen(record) && len(lacking) == 0:
		case a.overtaken(r, name, record):
			a.failures[name] = errRaced
		default:
			answered := record != nil && sameRecord(record, a.answered[name])
			next[name] = sending(record, answered, p.offsets, lacking)
			due[name] = lacking
		}
	}

	// Without its record, a commit would look like one of the group's own.
	raced, err := a.replace(ctx, r, a.records, next)
	if err != nil {
		return err
	}
	for name := range due {
		if raced[name] {
			a.failures[name] = errRaced
			delete(due, name)
		}
	}

	a.commitAll(ctx, cl, due, a.fence(r))

	for name := range due {
		if a.failures[name] == nil {
			a.noteCopied(name, r)
		}
	}
	return nil
}

// withNewTopics returns a reading that also covers the topics that were added since. Otherwise a source that keeps getting topics
// would have no reading applied.
func (a *applying) withNewTopics(r *Reading) *Reading {
	extended := &Reading{number: r.number, at: r.at, topics: map[string]*mirrors.Topic{}}
	a.Handle.View(func(stored *mirrors.Stored) { maps.Copy(extended.topics, stored.Topics) })
	maps.Copy(extended.topics, r.topics)
	return extended
}

// fence keeps offsets out of a standby's copies once their failover has begun.
func (a *applying) fence(r *Reading) mirroring.Fence {
	fence := mirroring.Fence{Epochs: map[string]int32{}}
	for name, t := range r.topics {
		if a.Definition.Standby && t.Flows() && t.Reversed != a.toHome {
			fence.Epochs[name] = int32(t.Round)
		}
	}
	return fence
}

func (a *applying) commitAll(ctx context.Context, cl *client.Client, due map[string]commits, fence mirroring.Fence) {
	_, shown := a.latest.sides(a.toHome)

	var mu sync.Mutex
	var committing sync.WaitGroup
	turns := make(chan struct{}, parallelCommits)
	for name, offsets := range due {
		if len(offsets) == 0 {
			continue
		}

		turns <- struct{}{}
		committing.Go(func() {
			defer func() { <-turns }()
			err := commit(ctx, cl, name, a.types[name], offsets, fence)

			mu.Lock()
			defer mu.Unlock()
			a.failures[name] = cmp.Or(err, a.failures[name])
			if err == nil {
				a.answered[name] = a.known[name]
			}
			if p := shown[name]; err == nil && p != nil {
				p.offsets = p.offsets.with(offsets)
			}
		})
	}
	committing.Wait()
}
