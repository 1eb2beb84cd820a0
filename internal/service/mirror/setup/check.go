package setup

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// The kinds of notes that are no kinds of settings.
const (
	kindMirror reconcile.Kind = "mirror"
	kindRight  reconcile.Kind = "right"
	kindSchema reconcile.Kind = "schema"
	kindToken  reconcile.Kind = "token"
)

// Check is the dry run of a new mirror. It says what will be copied, what cannot be, and which rights are missing on either
// side. It changes nothing.
func (l Link) Check(ctx context.Context, d *mirrors.Definition, registries Registries) mirrors.Plan {
	id, f := l.identify(ctx)
	if f == nil && l.IsNew && !d.ChoosesStandby() {
		decided := *d
		decided.Standby, f = l.HasKlammSource(ctx)
		d = &decided
	}

	l.Definition = d
	c := check{Link: l, definition: d, notes: notes{}, items: []mirrors.Item{}}
	switch {
	case f != nil || !d.Standby:
	case d.ChoosesStandby():
		f = l.checkStandby(ctx)
	default:
		f = l.CheckDefaultStandby(ctx)
	}
	if f != nil {
		refusal := &mirrors.Note{Kind: string(kindMirror), Name: l.Name, What: f.Error(), Try: f.Try, Problem: true}
		return mirrors.Plan{SourceCluster: id, Items: c.items, Notes: c.notes, Refusal: refusal}
	}

	c.topics(ctx)
	c.cluster(ctx)
	c.leftBehind(ctx)
	if d.Standby {
		c.standbyRights(ctx)
	}

	if inTopic, _ := l.copiesSchemasTopic(ctx, d, registries); inTopic {
		c.inform(kindSchema, "", "if that registry keeps its schemas elsewhere, add "+schemasTopic+" to "+
			mirrors.KeyTopicsExclude,
			"the schemas come with topic %s, so the URL of the source's registry is not used", schemasTopic)
		registries = Registries{}
	}

	items, schemaNotes := registries.check(ctx)
	return mirrors.Plan{
		SourceCluster: id,
		Standby:       d.Standby,
		Items:         append(c.items, items...),
		Notes:         append(c.notes, schemaNotes...),
	}
}

// identify returns the source's id, and why no mirror can work between the clusters.
func (l Link) identify(ctx context.Context) (string, *failure.Error) {
	from, err := l.From.Admin.BrokerMetadata(ctx)
	if err != nil {
		f := failure.Wrap(err, "could not describe %s", source)
		f.Try = mirrors.SourceRemedy(f)
		return "", f
	}

	to, err := l.To.Admin.BrokerMetadata(ctx)
	switch {
	case err != nil:
		return from.Cluster, failure.Wrap(err, "could not describe %s", destination)
	case from.Cluster == to.Cluster:
		return from.Cluster, &failure.Error{
			Code: failure.CodeUsage,
			What: "the source and the destination are the same cluster, " + from.Cluster,
			Try:  "name the brokers of the other cluster in bootstrap.servers",
		}
	case !l.Keeps:
		return from.Cluster, &failure.Error{
			Code: failure.CodeNotHere,
			What: fmt.Sprintf("%s lacks the feature level %s=1, so it cannot keep offsets", destination, mirroring.Feature),
			Try:  "upgrade all its nodes, and run klamm cluster upgrade",
		}
	}
	return from.Cluster, nil
}

// check is one dry run.
type check struct {
	Link
	notes
	definition *mirrors.Definition
	items      []mirrors.Item
}

func (c *check) add(kind reconcile.Kind, name string, details ...string) {
	details = slices.DeleteFunc(details, func(detail string) bool { return detail == "" })
	c.items = append(c.items, mirrors.Item{Kind: string(kind), Name: name, Detail: strings.Join(details, "; ")})
}

func (c *check) topics(ctx context.Context) {
	p := c.readTopics(ctx, c.definition.CopiesTopic)
	c.unread(p.from, source)
	names := slices.Sorted(maps.Keys(p.from.Topics))
	c.noteUnmatched(p.from)
	p.noteUndescribed(&c.notes)

	done, fails := p.create(ctx, names, true)
	results := map[string]reconcile.Result{}
	for _, r := range done {
		results[r.Name] = r
	}

	for _, name := range names {
		switch {
		case fails[name] == nil:
			c.addTopic(p, name, results[name])
		case p.wasPromoted(name):
			c.inform(reconcile.KindTopic, name, "", "it was promoted, and is no longer copied")
		default:
			c.fail(reconcile.KindTopic, name, fails[name])
		}
	}
	c.noteShortTombstones(ctx, p.from, names)
	c.topicRights(ctx, names)
}

func (c *check) addTopic(p pair, name string, r reconcile.Result) {
	details := []string{humanize.Count(p.from.Topics[name].Partitions, "partition")}
	switch r.Action {
	case reconcile.Update:
		details = append(details, "it takes over the empty topic")
	case "":
		details = append(details, "it belongs to this mirror already")
	}
	c.add(reconcile.KindTopic, name, append(details, r.Set.Without(copying.Mirror.Drops).String())...)
	c.unsupported(reconcile.KindTopic, name, p.chosen(r))

	if tiering.Enabled(p.from.Topics[name].Configs) && !tiering.Enabled(p.to.Topics[name].Configs) {
		c.inform(reconcile.KindTopic, name,
			fmt.Sprintf("klamm topic alter %s --set %s=true in the destination", name, tiering.KeyEnable),
			"it has tiered storage in the source, but its copy keeps all records on the brokers' disks")
	}
}

// noteUnmatched names what topics.include asks for in vain. A source hides the topics that a user may not describe.
func (c *check) noteUnmatched(from *reconcile.State) {
	const try = "check the name, and that the mirror's user may describe the topic in the source"
	if len(from.Unread) > 0 {
		return
	}
	if len(from.Topics) == 0 {
		c.inform(reconcile.KindTopic, "", try, "the mirror includes none of the source's topics yet")
		return
	}

	isName := regexp.MustCompile(`^[A-Za-z0-9._-]+$`).MatchString
	for _, name := range config.SplitList(c.definition.Properties[mirrors.KeyTopicsInclude]) {
		if _, exists := from.Topics[name]; !exists && isName(name) && c.definition.CopiesTopic(name) {
			c.inform(reconcile.KindTopic, name, try,
				"%s names it, but the source has no such topic yet", mirrors.KeyTopicsInclude)
		}
	}
}

func (c *check) cluster(ctx context.Context) {
	both := c.readCluster(ctx, c.definition, false)
	changes := both.copySettings(ctx, true)

	groups, err := c.includedGroups(ctx, c.definition)
	if err != nil {
		c.fail(reconcile.KindGroup, "", failure.Wrap(err, "could not list the groups of %s", source))
	}
	c.groupRights(ctx, groups)

	names := slices.Concat(groups, slices.Collect(maps.Keys(both.want.Groups)))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		c.add(reconcile.KindGroup, name, both.want.Groups[name].String())
	}
	for _, r := range changes {
		if r.Kind == reconcile.KindQuota {
			c.add(r.Kind, r.Name, r.Set.String())
		}
	}

	var creations []reconcile.Change
	if both.knowsACLs() {
		creations = both.planACLs(ctx, nil)
	}
	for _, change := range creations {
		c.add(change.Kind, change.Name)
	}

	c.clusterRights(ctx, len(creations) > 0)
	c.notes = append(c.notes, both.notes...)
}

// leftBehind names what a mirror never copies.
func (c *check) leftBehind(ctx context.Context) {
	from := reconcile.Read(ctx, c.From, reconcile.Scope{Brokers: true, Users: true})
	to := reconcile.Read(ctx, c.To, reconcile.Scope{Brokers: true, Users: len(from.Users) > 0})
	want := from.For(to)

	for _, change := range reconcile.Compare(reconcile.Settings{Brokers: want.Brokers, Users: want.Users}, to, nil) {
		if change.Kind == reconcile.KindUser && c.definition.Standby { // it copies them, or its verdict names them
			continue
		}
		if change.Kind == reconcile.KindUser {
			c.inform(change.Kind, change.Name, "klamm user add "+humanize.Quote(change.Name)+", or klamm config users for all",
				"only a standby copies passwords, so this user cannot log in to %s", destination)
			continue
		}
		c.inform(change.Kind, change.Name, "klamm cluster config --set KEY=VALUE in the destination",
			"the brokers' settings are not copied, but each topic keeps its retention and limits: %s", change.Set)
	}

	// Most clusters have tokens turned off, and answer with an error.
	if tokens, _ := c.From.Admin.DescribeDelegationTokens(ctx); len(tokens) > 0 {
		c.inform(kindToken, "", "have their owners create new ones in the destination",
			"the source has %s, which no other cluster accepts", humanize.Count(len(tokens), "delegation token"))
	}
}
