package setup

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// pair is some topics in both clusters.
type pair struct {
	Link
	from, to *reconcile.State
	// suited has the source's topics with the replicas that they get in the destination.
	suited map[string]reconcile.Topic
	// backupScope asks the destination when it is first called.
	backupScope func() (string, error)
}

func (l Link) readTopics(ctx context.Context, selected func(string) bool) pair {
	from := reconcile.Read(ctx, l.From, reconcile.Scope{Topics: selected, Undescribed: true})
	to := reconcile.Read(ctx, l.To, reconcile.Scope{Topics: reconcile.Named(slices.Collect(maps.Keys(from.Topics)))})
	translateTopics(from)

	backupScope := sync.OnceValues(func() (string, error) { return readBackupScope(ctx, l.To) })
	return pair{Link: l, from: from, to: to, suited: from.For(to).Topics, backupScope: backupScope}
}

// want returns the settings that the copy of a topic should have, without the keys of a mirror topic.
func (p pair) want(name string, inherited reconcile.Values) reconcile.Topic {
	t := p.suited[name]
	t.Configs = wantedConfigs(p.from, name, inherited)
	if needed, _ := p.needsInclude(name); needed { // wantExisting reports an error
		t.Configs[points.KeyInclude] = "true"
	}

	p.override(name, t.Configs)
	return t
}

// prune removes the keys that a topic no longer sets in the source. A key that the source does not know is the operator's.
func (p pair) prune() *reconcile.Prune {
	return &reconcile.Prune{Key: func(_ reconcile.Kind, name, key string) bool {
		if _, isOverridden := p.overridden(name)[key]; isOverridden {
			return !p.Reversed
		}

		// An operator may back a topic up only where its copy is.
		if key == points.KeyInclude && tiering.IsTrue(p.to.Topics[name].Configs[key]) {
			return false
		}

		_, known := p.from.Effective(name, key)
		return known && !copying.Mirror.Drops(key) && key != keyMaxDifference
	}}
}

// CreateTopics creates topics in To like those in From, as mirror topics if Keeps. It takes over a topic that has never had a
// record, was not promoted and has no more partitions than the source's. It accepts this mirror's copy of the same original. The
// result has nil or a *failure.Error for each name.
func (l Link) CreateTopics(ctx context.Context, names []string) map[string]error {
	errs := make(map[string]error, len(names))
	if len(names) == 0 {
		return errs
	}

	_, fails := l.readTopics(ctx, reconcile.Named(names)).create(ctx, names, false)
	for _, name := range names {
		errs[name] = nil
		if f := fails[name]; f != nil {
			errs[name] = f
		}
	}
	return errs
}

// create creates or takes over topics. It returns the changes that have worked, and the failures by topic.
func (p pair) create(ctx context.Context, names []string, dry bool) (done []reconcile.Result, fails map[string]*failure.Error) {
	fails = p.unreadable(names)
	var fresh, existing []string
	for _, name := range names {
		switch t, found := p.to.Topics[name]; {
		case fails[name] != nil:
		case mirroring.Name(t.Configs) == p.Name:
			if p.isReplaced(name) {
				fails[name] = exists(name, "it is a copy of another topic with that name")
			}
		case found:
			existing = append(existing, name)
		default:
			fresh = append(fresh, name)
		}
	}
	maps.Copy(fails, p.refuseUsed(ctx, existing))

	want := reconcile.Settings{Topics: map[string]reconcile.Topic{}}
	defaults := p.probeDefaults(ctx, fresh)
	for _, name := range fresh {
		want.Topics[name] = p.marked(name, p.want(name, defaults))
	}
	for _, name := range existing {
		if fails[name] == nil {
			want.Topics[name] = p.marked(name, p.want(name, p.to.Details[name].Inherited))
		}
	}

	var taken []reconcile.Result
	changes := reconcile.Compare(want, p.to, p.prune())
	for _, r := range p.applyWithReplicas(ctx, changes, reconcile.Options{DryRun: dry, Optional: p.isOptional}) {
		if r.Err != nil {
			fails[r.Name] = r.Failure(destination)
			continue
		}

		done = append(done, r)
		if r.Action == reconcile.Update && p.Keeps && !dry {
			taken = append(taken, r)
		}
	}

	maps.Copy(fails, p.giveBackUsed(ctx, taken))
	return done, fails
}

// unreadable returns a failure for each topic that the source lacks, or that either cluster has not revealed.
func (p pair) unreadable(names []string) map[string]*failure.Error {
	unread := map[string]*failure.Error{}
	for _, u := range p.to.Unread {
		unread[u.Name] = u.Failure(destination)
	}
	for _, u := range p.from.Unread {
		unread[u.Name] = u.Failure(source)
	}

	fails := map[string]*failure.Error{}
	for _, name := range names {
		_, exists := p.from.Topics[name]
		switch f := cmp.Or(unread[name], unread[""]); {
		case f != nil:
			fails[name] = f
		case !exists:
			fails[name] = &failure.Error{
				Code: failure.CodeNotFound,
				What: fmt.Sprintf("%s has no topic %s", source, name),
				Try:  "check that it exists there, and that the mirror's user may describe it",
			}
		}
	}
	return fails
}

// probeDefaults returns the values that the destination gives to a new topic, or nil. It asks with a dry run, so that a topic
// has its retention from its first moment.
func (p pair) probeDefaults(ctx context.Context, names []string) reconcile.Values {
	if len(names) == 0 {
		return nil
	}

	probe := reconcile.Change{Kind: reconcile.KindTopic, Name: names[0], Action: reconcile.Create, Partitions: 1, Replicas: -1}
	return reconcile.Apply(ctx, p.To, []reconcile.Change{probe}, reconcile.Options{DryRun: true})[0].Effective
}

// marked adds the keys of a mirror topic, if the destination has them.
func (p pair) marked(name string, t reconcile.Topic) reconcile.Topic {
	if !p.Keeps {
		return t
	}

	ids := sourceIDs(p.from.Topics[name])
	if id := idOf(p.from, name); id != "" && !slices.Contains(ids, id) {
		ids = append(ids, id)
	}

	t.Configs[mirroring.KeyName] = p.Name
	if len(ids) > 0 {
		t.Configs[mirroring.KeySourceIDs] = strings.Join(ids, ",")
	}

	// If this key came later, a replica whose metadata is behind could compact beyond the first cut.
	if p.Definition != nil && p.Definition.Standby {
		t.Configs[mirroring.KeyStandby] = "true"
	}
	return t
}

// refuseUsed returns a failure for each existing topic that the mirror cannot take over.
func (p pair) refuseUsed(ctx context.Context, names []string) map[string]*failure.Error {
	fails := map[string]*failure.Error{}
	if len(names) == 0 {
		return fails
	}

	asked := client.Map(names, func(name string) kadm.TopicDetail { return kadm.TopicDetail{Topic: name} })
	ends, err := topics.ListOffsets(ctx, p.To, asked, topics.AtEnd)
	for _, name := range names {
		t := p.to.Topics[name]
		used, known := hasHadRecords(ends, name, t.Partitions)

		switch other, partitions := mirroring.Name(t.Configs), p.from.Topics[name].Partitions; {
		case other != "":
			fails[name] = exists(name, "it belongs to mirror "+other)
		case p.isOriginal(name):
			fails[name] = exists(name, "it is the original, and the source has a read-only copy of it")
			fails[name].Try = "add it to " + mirrors.KeyTopicsExclude + "; to turn a mirror around, use klamm mirror reverse"
		case used:
			fails[name] = exists(name, "it has had records, so the source's cannot keep their offsets")
		case p.wasPromoted(name) && !p.Resyncs:
			fails[name] = exists(name, "it was promoted, so its producers may have moved")
		case t.Partitions > partitions:
			fails[name] = exists(name, fmt.Sprintf("it has %s instead of %d", humanize.Count(t.Partitions, "partition"),
				partitions))
		case !known:
			fails[name] = failure.Wrap(cmp.Or(err, error(kerr.LeaderNotAvailable)),
				"could not find out whether topic %s has records in %s", name, destination)
		}
	}
	return fails
}

// wasPromoted reports whether the destination's topic was a copy of the source's, and is writable now.
func (p pair) wasPromoted(name string) bool {
	t := p.to.Topics[name]
	return mirroring.Name(t.Configs) == "" && slices.Contains(sourceIDs(t), idOf(p.from, name))
}

// isOriginal reports whether another mirror copies the destination's topic to the source. As a copy of its own copy, it would be
// read-only in both clusters.
func (p pair) isOriginal(name string) bool {
	t := p.from.Topics[name]
	return mirroring.Name(t.Configs) != "" && slices.Contains(sourceIDs(t), idOf(p.to, name))
}

// hasHadRecords reports whether a partition of a topic has had a record. known says that ends has all partitions.
func hasHadRecords(ends map[kadm.Partition]kadm.ListedOffset, name string, partitions int32) (used, known bool) {
	known = true
	for i := range partitions {
		end, ok := ends[kadm.Partition{Topic: name, Partition: i}]
		used = used || end.Offset > 0
		known = known && ok
	}
	return used, known
}

// giveBackUsed undoes the settings of the topics that a producer has written to while they were taken over.
func (p pair) giveBackUsed(ctx context.Context, taken []reconcile.Result) map[string]*failure.Error {
	fails := map[string]*failure.Error{}
	if len(taken) == 0 {
		return fails
	}

	// Without an answer, the first append still notices a record, because it names the log end that it expects.
	asked := client.Map(taken, func(r reconcile.Result) kadm.TopicDetail { return kadm.TopicDetail{Topic: r.Name} })
	ends, _ := topics.ListOffsets(ctx, p.To, asked, topics.AtEnd)

	var undo []reconcile.Change
	for _, r := range taken {
		if used, _ := hasHadRecords(ends, r.Name, r.Partitions); used {
			added := r.Set.Without(func(key string) bool { _, had := r.Old[key]; return had })
			undo = append(undo, reconcile.Change{Kind: r.Kind, Name: r.Name, Action: r.Action, Set: r.Old, Unset: added.Keys()})
		}
	}

	for _, r := range reconcile.Apply(ctx, p.To, undo, reconcile.Options{}) {
		fails[r.Name] = cmp.Or(r.Failure(destination), exists(r.Name, "a producer has just begun to write to it"))
	}
	return fails
}

// exists returns the failure for a topic whose name is taken.
func exists(name, why string) *failure.Error {
	return &failure.Error{
		Code: failure.CodeExists,
		What: fmt.Sprintf("topic %s exists already in %s", name, destination),
		Why:  why,
		Try:  fmt.Sprintf("add it to %s; or, if nobody needs it there, klamm topic delete %s", mirrors.KeyTopicsExclude, name),
	}
}

// SyncTopics adds the partitions that topics lack in To, and sets and removes their settings, except those about replicas,
// storage and mirroring. It leaves out topics that either cluster lacks and, if Keeps, those that are not this mirror's.
func (l Link) SyncTopics(ctx context.Context, names []string) []mirrors.Note {
	if len(names) == 0 {
		return nil
	}

	var n notes
	p := l.readTopics(ctx, reconcile.Named(names))
	n.unread(p.from, source)
	n.unread(p.to, destination)
	p.noteUndescribed(&n)

	want := reconcile.Settings{Topics: map[string]reconcile.Topic{}}
	for _, name := range slices.Sorted(maps.Keys(p.to.Topics)) {
		switch {
		case l.Keeps && mirroring.Name(p.to.Topics[name].Configs) != l.Name: // it was promoted meanwhile
		case p.isReplaced(name):
			try := fmt.Sprintf("klamm mirror failover %[1]s %[2]s, or klamm mirror resync %[1]s %[2]s", l.Name, name)
			n.problem(reconcile.KindTopic, name, try,
				"the source has another topic with this name now, whose settings are not copied")
		default:
			want.Topics[name] = p.wantExisting(name, &n)
		}
	}

	changes := reconcile.Compare(want, p.to, p.prune())
	for _, r := range reconcile.Apply(ctx, l.To, changes, reconcile.Options{Optional: l.isOptional}) {
		if r.Err != nil {
			n.fail(r.Kind, r.Name, r.Failure(destination))
		}
		n.unsupported(r.Kind, r.Name, p.chosen(r))
	}
	return n
}

// wantExisting is want for a topic that the destination has. Its settings are copied even if it has too many partitions.
func (p pair) wantExisting(name string, n *notes) reconcile.Topic {
	t := p.want(name, p.to.Details[name].Inherited)
	if has := p.to.Topics[name].Partitions; has > t.Partitions {
		n.problem(reconcile.KindTopic, name, "add the partitions in the source too, or klamm mirror resync "+p.Name+" "+name,
			"it has %d partitions in %s and %d in %s, so producers would choose other partitions for their keys",
			has, destination, t.Partitions, source)
		t.Partitions = has
	}

	p.noteFewerReplicas(name, n)

	if _, err := p.needsInclude(name); err != nil {
		n.inform(reconcile.KindTopic, name, "grant the mirror's user describe-configs on the cluster in "+destination,
			"it is unknown whether backups include its copy, which is not tiered: %s", failure.Text(err))
	}

	if t.Configs[keyTimestampType] == "LogAppendTime" && !p.Keeps {
		n.inform(reconcile.KindTopic, name, "", "it has %s=LogAppendTime, so %s gives each record the time of its copy",
			keyTimestampType, destination)
	}
	return t
}

// chosen returns those refused keys that somebody has set in the source's topic.
func (p pair) chosen(r reconcile.Result) reconcile.Values {
	return r.Refused.Without(func(key string) bool {
		_, set := p.from.Topics[r.Name].Configs[key]
		return !set
	})
}

// isReplaced reports whether the source's topic is neither the original nor a copy of the destination's. A shorter retention
// of such a stranger would delete the only records that are left.
func (p pair) isReplaced(name string) bool {
	id, originals := idOf(p.from, name), sourceIDs(p.to.Topics[name])
	isOriginal := id == "" || len(originals) == 0 || slices.Contains(originals, id)
	return !isOriginal && !slices.Contains(sourceIDs(p.from.Topics[name]), idOf(p.to, name))
}
