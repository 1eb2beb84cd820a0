package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/offsetmap"
	"github.com/klamm/klamm/internal/client/records"
)

// Identify adds the ids of their topics to offsets, and the checksums of the records that it can read in TimesWithin.
func Identify(ctx context.Context, cl *client.Client, all []Committed) error {
	c := &cluster{cl: cl}
	if err := c.know(ctx, topicsOf(client.Map(all, Committed.key))); err != nil {
		return err
	}

	checksums, _ := c.lastRead(ctx, all)
	for i, o := range all {
		all[i].TopicID = c.topicID(o.Topic)
		all[i].Checksum = checksums[o.position()]
	}
	return nil
}

// CommittedOffsets returns the committed offsets of groups, without topic ids and checksums.
func CommittedOffsets(described []Description) (all []Committed) {
	for _, d := range described {
		for _, o := range d.Offsets {
			if o.Committed >= 0 {
				all = append(all, Committed{Group: d.Group, Topic: o.Topic, Partition: o.Partition, Offset: o.Committed})
			}
		}
	}

	return all
}

// Numbering says which topic the offsets in a file count in.
type Numbering string

// The values of Numbering.
const (
	// Detect goes by the topic ids in the file, and refuses offsets that could mean either. It takes those of
	// CSV for Current, with a warning.
	Detect Numbering = "auto"
	// Original means the topic from which the records were exported.
	Original Numbering = "original"
	// Current means the topic as it is now.
	Current Numbering = "current"
)

// ImportOptions configure PlanImport.
type ImportOptions struct {
	Numbering Numbering
	// Map has pieces that the cluster lacks.
	Map offsetmap.Map
	// Shares has a plan without moves for each share group of the file.
	Shares map[string]Plan
	// Note receives warnings.
	Note func(format string, args ...any)
}

// PlanImport returns a plan for each group of a file, in the file's order. It translates the offsets of imported
// topics, and refuses offsets that it knows to belong to other records. missing has the exported topics that it has
// left out because they are not restored yet.
func PlanImport(
	ctx context.Context, cl *client.Client, offsets []Committed, o ImportOptions,
) (plans []Plan, missing []string, err error) {
	t := &translator{cluster: &cluster{cl: cl}, ImportOptions: o}
	if err := t.know(ctx, topicsOf(client.Map(offsets, Committed.key))); err != nil {
		return nil, nil, err
	}

	offsets, missing = t.withoutMissing(offsets)
	translations, err := t.translateAll(ctx, offsets)
	if err != nil {
		return nil, nil, err
	}

	goals, names := byGroup(offsets)
	for _, name := range names {
		for key, tr := range translations[name] {
			goals[name][key] = tr.to
		}

		p, err := t.plan(ctx, name, Target{Offsets: goals[name]})
		if err != nil {
			return nil, nil, err
		}
		for i, m := range p.Moves {
			if tr, ok := translations[name][m.Key()]; ok {
				t.annotate(&p.Moves[i], tr)
			}
		}
		plans = append(plans, p)
	}
	return plans, missing, nil
}

// translator is one call of PlanImport.
type translator struct {
	*cluster
	ImportOptions
}

// translation is an offset before and after the import of its topic.
type translation struct {
	from, to int64
	by       offsetmap.Map
}

// plan is PlanSeek for a group of any type.
func (t *translator) plan(ctx context.Context, name string, target Target) (p Plan, err error) {
	p, isShare := t.Shares[name]
	if !isShare {
		return PlanSeek(ctx, t.cl, name, target)
	}

	p.Moves, err = t.route(ctx, name, target, p.committed())
	return p, err
}

// withoutMissing leaves out the offsets of topics that do not exist, unless those are all. A name without an id may be
// a typo, so it stays and fails the plan.
func (t *translator) withoutMissing(all []Committed) (rest []Committed, topics []string) {
	var missing []Partition
	for _, o := range all {
		if o.TopicID != "" && errors.Is(t.topics[o.Topic].Err, kerr.UnknownTopicOrPartition) {
			missing = append(missing, o.key())
		} else {
			rest = append(rest, o)
		}
	}

	if len(rest) == 0 {
		return all, nil
	}
	return rest, topicsOf(missing)
}

// translateAll returns the translations of each group. Other offsets stay as they are.
func (t *translator) translateAll(ctx context.Context, all []Committed) (map[string]map[Partition]translation, error) {
	all = slices.DeleteFunc(slices.Clone(all), func(o Committed) bool {
		_, exists := t.leader(o.key()) // planning reports a missing partition
		return !exists || t.Numbering == Detect && o.TopicID != "" && o.TopicID == t.topicID(o.Topic)
	})
	if len(all) == 0 || t.Numbering == Current {
		return nil, nil
	}

	names := topicsOf(client.Map(all, Committed.key))
	stored, err := offsetmap.Load(ctx, t.cl, client.Map(names, t.topicID))
	forbidden := err != nil && failure.From(err).Code == failure.CodeAuth
	if err != nil && !forbidden {
		return nil, err
	}
	t.Map = append(stored, t.Map...)

	translations := map[string]map[Partition]translation{}
	var unmapped []Committed
	var unclear []unclearOffset
	for _, o := range all {
		m := t.mapOf(o)
		if len(m) == 0 {
			unmapped = append(unmapped, o)
			continue
		}

		to, err := t.translate(o, m)
		if err != nil && o.isCSV && t.Numbering == Detect {
			unclear = append(unclear, unclearOffset{Committed: o, by: m, reason: err})
			continue
		}
		if err != nil {
			return nil, err
		}
		if translations[o.Group] == nil {
			translations[o.Group] = map[Partition]translation{}
		}
		translations[o.Group][o.key()] = translation{from: o.Offset, to: to, by: m}
	}

	if err := t.keepUnclear(ctx, unclear); err != nil {
		return nil, err
	}

	hasNoID := func(o Committed) bool { return o.TopicID == "" && o.Offset > 0 }
	if forbidden && t.Numbering == Detect && slices.ContainsFunc(unmapped, hasNoID) {
		t.Note("warning: the offsets are not translated, because you may not read topic %s; if their topics were "+
			"imported, groups may skip records, and otherwise --offsets current turns off this warning", offsetmap.Topic)
	}

	if err := t.verifySources(ctx, all, translations); err != nil {
		return nil, err
	}
	return translations, t.verify(ctx, unmapped)
}

// unclearOffset is an offset in CSV that may count in an imported topic or in its original.
type unclearOffset struct {
	Committed
	by     offsetmap.Map
	reason error // to refuse it
}

// keepUnclear warns that offsets stay as they are, as kafka-consumer-groups keeps them. It refuses one that cannot be from
// this topic because it is past the end, if the group would skip records.
func (t *translator) keepUnclear(ctx context.Context, offsets []unclearOffset) error {
	if len(offsets) == 0 {
		return nil
	}

	partitions := client.Map(offsets, unclearOffset.key)
	_, ends := t.bounds(ctx, partitions)

	remedies := map[string]string{}
	for _, o := range offsets {
		end, hasEnd := ends[o.key()]
		if hasEnd && o.Offset > end.offset && o.by.Translate(o.Partition, o.Offset) < end.offset {
			return o.reason
		}

		remedies[o.Topic] = "run this with --offsets original"
		if o.by.Repartitioned() {
			remedies[o.Topic] = "move them by time with klamm group seek"
		}
	}

	for _, topic := range topicsOf(partitions) {
		t.Note("warning: klamm topic import gave the records of topic %s new offsets, and the file's are used as they are; "+
			"if it is from the exported topic, groups skip or repeat records, so %s; otherwise --offsets current turns off "+
			"this warning", topic, remedies[topic])
	}
	return nil
}

// verifySources checks the translations by exports without a topic id. Such an export may be from another topic with
// the same name, such as an earlier restore.
func (t *translator) verifySources(
	ctx context.Context, offsets []Committed, translations map[string]map[Partition]translation,
) error {
	var translated []Committed
	var unverified []Partition
	for _, o := range offsets {
		tr := translations[o.Group][o.key()]
		anonymous := slices.ContainsFunc(tr.by, func(p offsetmap.Piece) bool { return p.SourceID == "" })
		if !anonymous || tr.to == 0 || o.TopicID == "" || t.Numbering != Detect {
			continue
		}

		if last, ok := tr.by.Find(o.Partition, o.Offset-1); ok && o.Checksum != "" {
			o.Offset = last + 1
			translated = append(translated, o)
		} else {
			unverified = append(unverified, o.key())
		}
	}

	checksums, _ := t.lastRead(ctx, translated)
	for _, o := range translated {
		switch found := checksums[o.position()]; {
		case found == "":
			unverified = append(unverified, o.key())
		case found != o.Checksum:
			o.Offset = translations[o.Group][o.key()].from
			f := o.refusal("the imported record before it is not the one that the group read, " +
				"so the records may be from another topic, such as an earlier restore")
			f.Try = "groups that were exported with the records; " +
				"or --offsets original if these were, and the records or their timestamps were changed"
			return f
		}
	}

	for _, topic := range topicsOf(unverified) {
		t.Note("warning: some offsets in topic %s could not be verified, because its export had no topic id; "+
			"groups may skip records if it was from another topic than this file, such as an earlier restore", topic)
	}
	return nil
}

// mapOf returns the pieces that may apply to an offset.
func (t *translator) mapOf(o Committed) offsetmap.Map {
	id := t.topicID(o.Topic)
	m := t.Map.Filter(func(p offsetmap.Piece) bool {
		if p.SourceID == id && id != "" && t.Numbering != Original { // its old offsets are still valid
			return false
		}
		return p.TopicID == id && (p.SourceID == o.TopicID || p.SourceID == "" || o.TopicID == "")
	})

	same := m.Filter(func(p offsetmap.Piece) bool {
		return p.Source == o.Topic || p.SourceID != "" && p.SourceID == o.TopicID
	})
	if len(same) > 0 || len(m) == 0 {
		return same
	}

	// The topic may have been restored under a new name. Records that were only added to it do not count.
	first := m.Filter(func(p offsetmap.Piece) bool { return p.Source == m[0].Source })
	if first.BeginsLog() || t.Numbering == Original {
		return first
	}
	return nil
}

func (t *translator) translate(o Committed, m offsetmap.Map) (int64, error) {
	to := m.Translate(o.Partition, o.Offset)
	isOriginal := o.TopicID != "" || t.Numbering == Original

	switch {
	case m.Repartitioned() && o.Offset > 0:
		return 0, o.refusal("the topic was imported with --repartition, so its records are in other partitions")
	case isOriginal, to == o.Offset:
		return to, nil
	case !m.Moved():
		return o.Offset, nil
	}

	f := o.refusal("klamm topic import gave the topic's records new offsets, and the file does not say which it means")
	f.Try = "--offsets original if the file is from the exported topic, or --offsets current if it is from this one"
	return 0, f
}

// verify checks that offsets from another topic follow the same records here, as they do in a copy that keeps offsets.
func (t *translator) verify(ctx context.Context, offsets []Committed) error {
	offsets = slices.DeleteFunc(offsets, func(o Committed) bool {
		isCurrent := o.TopicID != "" && o.TopicID == t.topicID(o.Topic)
		return isCurrent || o.Offset == 0 || o.TopicID == "" && t.Numbering == Detect
	})
	checksums, ends := t.lastRead(ctx, offsets)

	const unmapped = "it is from another topic with this name, whose import is not recorded here, and "
	var unverified []Partition
	for _, o := range offsets {
		end, hasEnd := ends[o.key()]
		switch found := checksums[o.position()]; {
		case found != "" && found == o.Checksum:
		case hasEnd && o.Offset > end.offset:
			return o.refusal(unmapped + fmt.Sprint("the partition ends at offset ", end.offset))
		case found != "" && o.Checksum != "":
			return o.refusal(unmapped + "the record before it is not the one that the group read")
		case t.Numbering == Original:
			return o.refusal("no import of the topic is recorded here")
		default:
			unverified = append(unverified, o.key())
		}
	}

	for _, topic := range topicsOf(unverified) {
		t.Note("warning: the offsets are from another topic named %s, and could not be verified; "+
			"they are right only if its records have the same offsets here", topic)
	}
	return nil
}

// annotate explains a move to a translated offset.
func (t *translator) annotate(m *Move, tr translation) {
	if tr.from == tr.to {
		return
	}

	m.Note = fmt.Sprintf("was %d before the import", tr.from)
	if others := tr.by.Others(m.Partition, max(m.Start, m.From), m.To); others > 0 {
		t.Note("warning: group %s also skips %s of %s that did not come from the export",
			m.Group, humanize.Count(others, "offset"), m.Key())
	}
}

func (o Committed) refusal(why string) *failure.Error {
	return &failure.Error{
		Code: failure.CodeRefused,
		What: fmt.Sprintf("offset %d of group %s in %s may skip or repeat records; no group was moved",
			o.Offset, o.Group, o.key()),
		Why: why,
		Try: fmt.Sprintf("klamm group seek %s --topic %s --to @TIME; or --offset-map FILE if topic import wrote one; "+
			"or --offsets current, which keeps the numbers", humanize.Quote(o.Group), o.Topic),
	}
}

// position is an offset in a partition.
type position struct {
	partition Partition
	offset    int64
}

func (o Committed) position() position { return position{o.key(), o.Offset} }

func (c *cluster) topicID(topic string) string { return offsetmap.ID(c.topics[topic].ID) }

// lastRead returns the checksums of the records just before some offsets, as far as it can read them, and the ends of
// their partitions.
func (c *cluster) lastRead(ctx context.Context, offsets []Committed) (map[position]string, map[Partition]place) {
	starts, ends := c.bounds(ctx, client.Map(offsets, Committed.key))

	var spans []records.Span
	for _, o := range offsets {
		if end := ends[o.key()].offset; o.Offset > starts[o.key()].offset && o.Offset <= end {
			last := records.Span{Topic: o.Topic, Partition: o.Partition, Start: o.Offset - 1, End: o.Offset}
			spans = append(spans, last)
		}
	}
	slices.SortFunc(spans, func(x, y records.Span) int { return cmp.Compare(x.Start, y.Start) })

	ctx, cancel := context.WithTimeout(ctx, min(TimesWithin, c.cl.Timeout/2))
	defer cancel()

	checksums := map[position]string{}
	options := records.ReadOptions{Control: true, PartitionBytes: 1, SkipDeleted: true}
	_ = records.Read(ctx, c.cl, spans, options, func(r *kgo.Record) error {
		checksums[position{Partition{r.Topic, r.Partition}, r.Offset + 1}] = fmt.Sprintf("%08x", records.Checksum(r))
		return nil
	})
	return checksums, ends
}
