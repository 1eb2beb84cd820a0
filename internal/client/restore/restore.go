// Package restore brings topics and whole clusters back from the store. From a restore point, the brokers do most of
// that. Without one, it restores each partition's newest upload with Kafka's ordinary requests. The cluster records each
// step, so another run continues, and undoes no later change.
package restore

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/backups"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// The results of an [Item]. In a dry run, they say what would happen.
const (
	Restored = "restored"
	Empty    = "empty"   // the topic is created without records
	Damaged  = "damaged" // the topic is created, but objects with some or all of its records are missing
	Exists   = "exists"  // the cluster has it already, and it stays as it is
	Missing  = "missing" // it cannot be restored
	Skipped  = "skipped" // the cluster lacks it, and this run does not bring it back
)

// Options say what to restore from, and how.
type Options struct {
	// From is the id of a cluster in the store, or ID/GENERATION. For a topic with Point or At, it may be empty.
	From string
	// Point names a restore point, and At chooses the newest complete one of that time or earlier.
	Point points.ID
	At    time.Time
	// Name is the name that a point was created with.
	Name string
	// Latest restores a cluster without a point.
	Latest bool
	// Configs override the configuration of the topics whose records are restored.
	Configs map[string]string
	// TakeOver lets the restored topics delete the old cluster's objects. Otherwise they only read them.
	TakeOver bool
	// Again also restores what earlier runs have restored.
	Again bool
	// Skip are topics that the restore of a cluster leaves out.
	Skip []string
	// Replace lets a topic from a point take the place of the present one, which is deleted and can be restored.
	Replace bool
	// DryRun changes nothing.
	DryRun bool
	// Progress is told what takes time. It may be nil.
	Progress func(text string)
}

// Item is one thing that the old cluster had, and what became of it.
type Item struct {
	Kind   string `json:"kind"` // point, setting, topic, group, share group, quota, acl or user
	Name   string `json:"name"`
	Result string `json:"result"`
	Detail string `json:"detail"`
	// UpTo is the timestamp of a topic's newest record, or the time of the snapshot with a group's offsets.
	UpTo *string `json:"up_to"`
	// Partitions are what the store has of a tiered topic.
	Partitions []tiering.StoredPartition `json:"partitions,omitempty"`
	// Losses are the partitions whose objects are missing.
	Losses []tiering.Loss `json:"losses,omitempty"`
}

// Result is what a restore has done.
type Result struct {
	// Cluster is the old cluster, and Store the name of the store.
	Cluster tiering.StoredCluster
	Store   string
	Items   []Item
	// Notes are what the user may not expect.
	Notes []string
	// Failures have not held up the rest, except for taking over.
	Failures []*failure.Error
}

// restoration is one run.
type restoration struct {
	Options
	Result
	cl        *client.Client
	contents  *tiering.Contents
	doneSteps doneSteps
	// topic is the old name of the only topic to restore, or empty for a whole cluster.
	topic string
	// queue says that it must be a queue.
	queue bool
	// brokers and existing describe the new cluster before the run.
	brokers  int
	existing kadm.TopicDetails
	// targets are the topics that the new cluster has now, by their old ids.
	targets map[string]*target
}

// Cluster restores the topics, settings, offsets, quotas and ACLs of a cluster. It uses a point unless there is none, or the
// options say otherwise; a note then says why. It fails without a change if records of the point cannot come back.
func Cluster(ctx context.Context, cl *client.Client, o Options) (*Result, error) {
	r, err := begin(ctx, cl, o, "")
	if err != nil {
		return nil, err
	}
	if r.Cluster.Current {
		return nil, &failure.Error{
			Code: failure.CodeUsage,
			What: o.From + " is this cluster",
			Try: "the id of the lost cluster, which klamm cluster stored lists; to go back in time, run this against " +
				"a new cluster, or use klamm topic restore --at",
		}
	}

	p, why, err := r.choosePoint(ctx)
	if err != nil {
		return nil, err
	}
	if p != nil {
		return p.restoreCluster(ctx)
	}

	topics := slices.DeleteFunc(r.contents.Topics, func(t tiering.StoredTopic) bool {
		return t.Deleted || slices.Contains(r.Skip, t.Name)
	})
	if err := r.awaitSilence(ctx, topics); err != nil {
		return nil, err
	}
	restored, err := r.wasRestored(ctx, topics)
	if err != nil {
		return nil, err
	}

	if r.TakeOver && restored {
		r.changeOwner(ctx, topics)
	} else {
		r.note("%s, so each tiered partition comes back up to its last upload, and the topics need not agree with "+
			"each other", why)
		r.restoreAll(ctx, topics)
	}
	return &r.Result, ctx.Err()
}

// restoreAll does the steps that the cluster has not done yet.
func (r *restoration) restoreAll(ctx context.Context, topics []tiering.StoredTopic) {
	r.noteSnapshot()
	r.doneSteps.add(stepBegun)

	// The brokers' defaults come first, as they decide how long the topics keep their records.
	r.restoreSettings(ctx, isForBrokers)
	r.saveDoneSteps(ctx)
	if r.keepsRetention() {
		r.restoreTopics(ctx, topics)
		r.saveDoneSteps(ctx)
	}

	r.restoreSettings(ctx, func(s tiering.Settings) bool { return !isForBrokers(s) })
	r.restoreOffsets(ctx)
	r.restoreQuotas(ctx)
	r.saveDoneSteps(ctx)

	// ACLs come last, as they may take rights away from this client.
	r.takeOver(ctx)
	r.nameMissingUsers(ctx)
	r.restoreACLs(ctx)

	if r.Failures == nil && ctx.Err() == nil {
		r.doneSteps.add(stepComplete)
	}
	r.saveDoneSteps(ctx)
	r.noteSkipped()
}

// Queue restores a queue from a point, with its group and all its topics.
func Queue(ctx context.Context, cl *client.Client, name string, o Options) (*Result, error) {
	r, err := begin(ctx, cl, o, name)
	if err != nil {
		return nil, err
	}

	r.queue = true
	return r.topicFromPoint(ctx, name, "", nil)
}

// Topic restores one topic. from is NAME or NAME/ID, and as is the new name, or empty. From a point and under its own name,
// it comes back with its groups, and a queue with all its topics. Unless the options name a point or a time, or replace
// the topic, a tiered one comes back up to its last uploads, and any other from the newest point.
func Topic(ctx context.Context, cl *client.Client, from, as string, o Options) (*Result, error) {
	name, id, _ := strings.Cut(from, "/")
	r, err := begin(ctx, cl, o, name)
	if err != nil {
		return nil, err
	}

	if backups.Explicit(r.choice()) || o.Replace {
		return r.topicFromPoint(ctx, from, as, nil)
	}

	candidates := slices.DeleteFunc(slices.Clone(r.contents.Topics), func(t tiering.StoredTopic) bool {
		return id != "" && t.ID != id
	})
	if len(candidates) == 0 {
		f := failure.Missing("topic", from, "klamm cluster stored "+humanize.Quote(o.From), r.Cluster.Tiered)
		f.What = fmt.Sprintf("cluster %s has no topic %s in the store", o.From, from)
		f.Why = strings.Join(client.Map(r.Failures, func(f *failure.Error) string { return f.Why }), "\n")
		return r.topicFromPoint(ctx, from, as, f)
	}
	topic := candidates[max(0, slices.IndexFunc(candidates, func(t tiering.StoredTopic) bool { return !t.Deleted }))]
	if !tiering.Enabled(topic.Configs) {
		return r.topicFromPoint(ctx, from, as, &failure.Error{
			Code: failure.CodeNotFound,
			What: fmt.Sprintf("the store has no records of topic %s", from),
			Why:  "it did not have " + tiering.KeyEnable + "=true, and no restore point has it",
			Try:  "klamm cluster restore --latest, which creates it empty",
		})
	}
	if topic.Deleted {
		r.note("topic %s had been deleted; this is the one with the id %s", name, topic.ID)
	}

	if err := r.awaitSilence(ctx, []tiering.StoredTopic{topic}); err != nil {
		return nil, err
	}

	topic.Name = cmp.Or(as, name)
	if topic.Name != name { // a mirror knows its topics by their names
		topic.Configs = copying.Renamed.Apply(topic.Configs)
	}
	r.contents.Settings = nil
	r.restoreTopics(ctx, []tiering.StoredTopic{topic})
	r.saveDoneSteps(ctx)
	r.takeOver(ctx)
	return &r.Result, ctx.Err()
}

// begin reads what the store has, of one topic or of all, and what the cluster has.
func begin(ctx context.Context, cl *client.Client, o Options, topic string) (*restoration, error) {
	cluster, err := cl.CurrentMetadata(ctx)
	if err != nil {
		return nil, failure.Wrap(err, "could not describe the cluster")
	}

	own := tiering.StoredCluster{ID: cluster.Cluster, Current: true}
	catalog := &tiering.Catalog{Contents: &tiering.Contents{Cluster: own}}
	if o.From != "" {
		catalog, err = tiers.Catalog(ctx, cl, tiering.CatalogQuery{Cluster: o.From, Topic: topic})
		if err != nil {
			return nil, err
		}
	}
	if err := checkGeneration(catalog.Contents.Cluster, o.From); err != nil {
		return nil, err
	}

	r := &restoration{
		Options:  o,
		Result:   Result{Cluster: catalog.Contents.Cluster, Store: catalog.Store, Items: []Item{}},
		cl:       cl,
		contents: catalog.Contents,
		brokers:  len(cluster.Brokers),
		existing: cluster.Topics,
		targets:  map[string]*target{},
		topic:    topic,
	}
	if !o.Again && topic == "" { // a topic that the user names is always restored
		r.doneSteps = newDoneSteps(r.contents.Restored)
	}
	r.failForDamage(catalog)

	choice := r.choice()
	choice.Name = o.Name
	choice, err = backups.Resolve(ctx, cl, choice)
	r.Point = choice.Point
	return r, err
}

// checkGeneration refuses an id alone if its newest cluster was restored from another one with that id. Only the operator
// knows whether that was a drill or the successor.
func checkGeneration(c tiering.StoredCluster, asked string) error {
	if strings.Contains(asked, "/") || !slices.Contains(c.DrillOf, c.ID) {
		return nil
	}

	return &failure.Error{
		Code: failure.CodeUsage,
		What: "several clusters have had the id " + c.ID,
		Why:  fmt.Sprintf("the newest, %s/%s, may be a drill of an earlier one", c.ID, c.Generation),
		Try:  "klamm cluster stored, and then --from-store=ID/GENERATION",
	}
}

func (r *restoration) noteDrills() {
	for _, id := range r.Cluster.DrillOf {
		r.note("cluster %s had not taken over from %s, so the topics also depend on that one's objects", r.Cluster.ID, id)
	}
}

func (r *restoration) noteSnapshot() {
	r.noteDrills()
	if r.Cluster.Generation == "" {
		r.note("the store has no snapshot of cluster %s, so only its tiered topics come back", r.Cluster.ID)
		return
	}
	r.note("settings, ACLs and quotas are from %s, when they were last uploaded",
		humanize.Time(r.Cluster.ChangedAt.UnixMilli()))
	if len(r.contents.Others) > 1 {
		r.note("several clusters have had this id, and this is %s/%s; klamm cluster stored lists them",
			r.Cluster.ID, r.Cluster.Generation)
	}
}

func (r *restoration) failForDamage(catalog *tiering.Catalog) {
	for _, damage := range catalog.Damage {
		r.Failures = append(r.Failures, &failure.Error{
			Code: failure.CodeUnhealthy,
			What: "an object in the store cannot be read, so what only it describes does not come back",
			Why:  damage,
			Try:  "put it back from a backup or an earlier version, or delete it to accept the loss",
		})
	}
}

func (r *restoration) add(kind, name, result string, details ...string) *Item {
	details = slices.DeleteFunc(details, func(s string) bool { return s == "" })
	r.Items = append(r.Items, Item{Kind: kind, Name: name, Result: result, Detail: strings.Join(details, "; ")})
	return &r.Items[len(r.Items)-1]
}

func (r *restoration) note(format string, args ...any) {
	r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
}

func (r *restoration) fail(f ...*failure.Error) { r.Failures = append(r.Failures, f...) }

func (r *restoration) progress(format string, args ...any) {
	if r.Progress != nil {
		r.Progress(fmt.Sprintf(format, args...))
	}
}
