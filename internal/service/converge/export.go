package converge

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/impact"
	"github.com/klamm/klamm/internal/client/manifest"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/client/teams"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/client/users"
	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/team"
	"github.com/klamm/klamm/internal/service/connectclient"
	"github.com/klamm/klamm/internal/service/tables"
)

// exporter is one call of Export.
type exporter struct {
	Cluster
	out      *manifest.Manifest
	prefixes Prefixes

	state *reconcile.State
	// settings is the part of state that suits any cluster.
	settings reconcile.Settings
	managed  map[string]bool // topics of applications, mirrors and jobs
}

// Export returns some sections of a cluster, without secrets. With prefixes, it has only what they would prune. What
// cannot be read is listed in Incomplete, and what is left out on purpose in Warnings.
func Export(ctx context.Context, c Cluster, sections []manifest.Section, prefixes Prefixes) (*manifest.Manifest, error) {
	e := &exporter{Cluster: c, out: manifest.New(), prefixes: prefixes, managed: map[string]bool{}}
	for _, section := range sections {
		e.out.Has[section] = section != manifest.Defaults || len(prefixes) == 0
	}
	if len(prefixes) == 0 {
		e.prefixes = Prefixes{""}
	}
	if err := e.read(ctx); err != nil {
		return nil, err
	}

	for _, part := range []struct {
		isWanted bool
		export   func(context.Context) error
	}{
		{e.wants(manifest.Defaults), e.defaults},
		{e.wants(manifest.Teams, manifest.ACLs), e.teamsAndACLs},
		{e.wants(manifest.Users), e.users},
		{e.wants(manifest.Quotas), e.quotas},
		{e.wants(manifest.Topics, manifest.Queues, manifest.Schemas), e.findHiddenTopics},
		{e.wants(manifest.Topics, manifest.Queues, manifest.Groups), e.topicsAndGroups},
		{e.wants(manifest.Queues), e.schedules},
		{e.wants(manifest.Schemas), e.schemas},
		{e.wants(manifest.Connectors, manifest.Tables), e.connectors},
	} {
		if part.isWanted {
			e.lacks(part.export(ctx))
		}
	}
	return e.out, ctx.Err()
}

func (e *exporter) wants(sections ...manifest.Section) bool {
	return slices.ContainsFunc(sections, func(s manifest.Section) bool { return e.out.Has[s] })
}

func (e *exporter) lacks(err error) {
	if err != nil {
		e.out.Incomplete = append(e.out.Incomplete, err.Error())
	}
}

func (e *exporter) read(ctx context.Context) error {
	e.state = reconcile.Read(ctx, e.Client, reconcile.Scope{
		Topics:  reconcile.Everything().Topics,
		Brokers: e.wants(manifest.Defaults),
		ACLs:    true,
		Quotas:  e.wants(manifest.Quotas),
	})
	if failed := e.state.Failed(reconcile.KindTopic); failed != nil {
		return failed.Failure("")
	}

	if e.wants(manifest.Topics, manifest.Queues, manifest.Groups) {
		// A team cannot list the group of a queue that has had no worker yet.
		names := slices.DeleteFunc(sortedKeys(e.state.Topics), func(name string) bool {
			return !e.prefixes.match(name) || !queue.IsQueue(e.state.Topics[name].Configs)
		})
		groups := reconcile.Read(ctx, e.Client, reconcile.Scope{Groups: e.prefixes.match, GroupNames: names})
		e.state.Groups = groups.Groups
		e.state.Unread = append(e.state.Unread, groups.Unread...)
	}

	for _, u := range e.state.Unread {
		switch {
		case u.Absent():
		case u.Kind == reconcile.KindACL && !e.wants(manifest.ACLs):
		case u.Kind == reconcile.KindGroup && !e.wants(manifest.Groups, manifest.Queues):
		case u.Kind == reconcile.KindTopic && !(e.prefixes.match(u.Name) && e.wants(manifest.Topics, manifest.Queues)):
		default:
			e.lacks(u.Failure(""))
		}
	}

	e.settings = e.state.For(&reconcile.State{BrokerCount: math.MaxInt16}) // a broker may be down
	for name, t := range e.settings.Topics {
		if replicas := e.state.Topics[name].Replicas; replicas > 1 {
			t.Replicas = replicas
			e.settings.Topics[name] = t
		}
	}

	e.findManagedTopics(ctx)
	return nil
}

func (e *exporter) findManagedTopics(ctx context.Context) {
	listed, _ := e.Client.Admin.ListGroups(ctx) // without them, the export only has more topics
	groups := listed.Groups()

	jobs := impact.FindJobs(ctx, e.Client, e.SQLServer)
	if notes := jobs.NotesOnViews(); len(notes) > 0 && e.wants(manifest.Topics) {
		e.out.Warnings = append(e.out.Warnings, notes[0]+"; remove the topics of materialized views from the export")
	}

	var left []string
	for _, name := range sortedKeys(e.state.Topics) {
		// A view creates its own topic, and refuses one that exists.
		owns := func(u impact.Use) bool { return u.Kind == reports.View && u.Role == impact.Owns }
		if e.prefixes.match(name) && !topics.OfService(name) && slices.ContainsFunc(jobs.Using(name), owns) {
			e.managed[name] = true
			e.out.Warnings = append(e.out.Warnings, fmt.Sprintf("topic %s is left out, because %s",
				name, impact.Describe(jobs.Using(name), impact.Owns, "it")))
			continue
		}

		isApplication := func(group string) bool { return strings.HasPrefix(name, group+"-") }
		if mirrorOf(e.state.Topics[name]) != "" || isOfStreams(name) && slices.ContainsFunc(groups, isApplication) {
			e.managed[name] = true
		}
		if e.managed[name] && e.prefixes.match(name) && !topics.OfService(name) {
			left = append(left, name)
		}
	}

	if len(left) > 0 && e.wants(manifest.Topics) {
		e.out.Warnings = append(e.out.Warnings,
			"left out, because mirrors or stream applications manage them: "+humanize.List(left))
	}
}

func (e *exporter) isExported(topic string) bool {
	return !e.managed[topic] && !topics.OfService(topic)
}

// findHiddenTopics asks for names that the client may not be allowed to see, because lists omit those in silence.
func (e *exporter) findHiddenTopics(ctx context.Context) error {
	const anyEnding = "klamm-export"

	patterns := map[string]string{} // by a name that stands for them
	for _, prefix := range e.prefixes {
		patterns[prefix+anyEnding] = "topic:" + prefix + "*"
	}
	for _, entry := range e.state.ACLs {
		name := entry.ResourceName
		if entry.PatternType == acl.Prefixed {
			name += anyEnding
		}
		if entry.ResourceType == int8(auth.Topic) && name != "*" && e.prefixes.match(name) {
			patterns[name] = acls.ResourceText(entry)
		}
	}

	request := kmsg.NewPtrMetadataRequest()
	request.AllowAutoTopicCreation = false
	for _, name := range sortedKeys(patterns) {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	response, err := request.RequestWith(ctx, e.Client)
	if err != nil {
		return failure.Wrap(err, "could not find out whether topics are hidden")
	}

	var hidden []string
	for _, t := range response.Topics {
		if t.ErrorCode == kerr.TopicAuthorizationFailed.Code {
			hidden = append(hidden, patterns[client.Deref(t.Topic)])
		}
	}
	if len(hidden) > 0 {
		slices.Sort(hidden)
		return fmt.Errorf("topics and subjects may be missing, because this user may not describe %s", humanize.List(hidden))
	}

	if unread := e.state.Failed(reconcile.KindACL); unread != nil && !unread.Absent() {
		e.out.Warnings = append(e.out.Warnings, "this user may not list ACLs; if one denies it a topic, that is missing")
	}
	return nil
}

func (e *exporter) defaults(ctx context.Context) error {
	e.out.Brokers = e.settings.Brokers
	if e.Registry == nil {
		return nil
	}

	found, err := e.Registry.Level(ctx, "")
	if found.Level != "BACKWARD" { // with which a registry starts
		e.out.Compatibility = found.Level
	}
	return err
}

func (e *exporter) teamsAndACLs(ctx context.Context) error {
	status, err := teams.Ask(ctx, e.Client)
	if isCode(err, failure.CodeNotHere) {
		err = nil
	} else if err == nil && status.Cluster == nil {
		err = errors.New("could not list the other teams: that needs the right describe-configs on the cluster")
	}

	for _, d := range status.Teams {
		if e.wants(manifest.Teams) && e.prefixes.match(d.Name) {
			e.out.Teams[d.Name] = manifest.Team{Limits: d.Limits, Groups: d.Groups}
		}
	}

	ofTeams := setOf(allRights(status))

	// Applying the export revokes the rights that it lacks, so it has all of each principal that it names.
	isNamed := map[string]bool{}
	for _, entry := range e.state.ACLs {
		if !ofTeams[entry] && e.prefixes.matchACL(entry) && entry.Principal != "User:*" {
			isNamed[entry.Principal] = true
		}
	}

	for _, entry := range e.state.ACLs {
		isWanted := e.prefixes.matchACL(entry) || isNamed[entry.Principal]
		if e.wants(manifest.ACLs) && !ofTeams[entry] && isWanted {
			e.out.ACLs = append(e.out.ACLs, entry)
		}
	}
	return err
}

func (e *exporter) users(ctx context.Context) error {
	all, err := users.List(ctx, e.Client)
	for _, u := range all {
		if e.prefixes.match(u.Name) {
			e.out.Users[u.Name] = manifest.User{User: u}
		}
	}
	return err
}

func (e *exporter) quotas(context.Context) error {
	matches := func(part kadm.ClientQuotaEntityComponent) bool { return e.prefixes.matchUser(client.Deref(part.Name)) }

	for _, q := range e.settings.Quotas {
		maps.DeleteFunc(q.Limits, func(key string, _ float64) bool { return team.IsKey(key) })
		if len(q.Limits) > 0 && slices.ContainsFunc(q.Entity, matches) {
			e.out.Quotas[reconcile.EntityKey(q.Entity)] = q
		}
	}
	return nil
}

func (e *exporter) topicsAndGroups(ctx context.Context) error {
	takesLetters := map[string]bool{}
	for name, config := range e.settings.Groups {
		if e.isExported(name) {
			e.out.Groups[name] = config.Without(func(key string) bool { return key == queue.KeyPaused })
			takesLetters[config[queues.KeyDeadTopic]] = true
		}
	}

	for name, t := range e.settings.Topics {
		if e.isExported(name) && (e.prefixes.match(name) || takesLetters[name]) {
			t.Configs = without(t.Configs, implied(t.Configs, e.settings.Topics)).Without(copying.Cluster.Drops)
			e.out.Topics[name] = t
		}
	}
	foldQueues(e.out, e.state, queues.DeadPrefix(ctx, e.Client))
	for _, q := range e.out.Queues {
		exportMaxRun(q.Group)
	}

	if !e.wants(manifest.Topics) {
		clear(e.out.Topics)
	}
	if !e.wants(manifest.Queues) {
		clear(e.out.Queues)
	}
	if !e.wants(manifest.Groups) {
		clear(e.out.Groups)
	}
	return nil
}

func (e *exporter) schemas(ctx context.Context) error {
	if e.Registry == nil {
		return e.withoutService("schemas", "_schemas", "--registry")
	}

	all, gaps, err := e.Registry.Export(ctx, func(name string) bool {
		return e.prefixes.match(name) && e.isExported(topicOf(name))
	})
	maps.Copy(e.out.Schemas, all)
	e.out.Incomplete = append(e.out.Incomplete, gaps...)
	return err
}

func (e *exporter) connectors(ctx context.Context) error {
	if e.Worker == nil {
		return e.withoutService("connectors", "connect-configs", "--url")
	}

	listed, err := e.Worker.List(ctx)
	for _, c := range listed {
		section, name := manifest.Connectors, c.Status.Name
		if draft, isTable := tables.DraftOf(c.Info.Config); isTable {
			section, name = manifest.Tables, draft.Name
		}
		if !e.wants(section) || !e.prefixes.match(name) {
			continue
		}

		mask, err := e.Worker.Mask(ctx, c.Info.Config[connectclient.KeyClass])
		if err != nil {
			return err
		}
		config := mask.Redact(c.Info.Config)
		state := stateOf(c.Status.Connector.State)
		if section == manifest.Tables {
			e.out.Tables[name] = exportTable(config, state)
			continue
		}

		delete(config, "name")
		e.out.Connectors[name] = manifest.Connector{State: state, Config: config}
	}
	return err
}

// withoutService returns an error if the cluster has the topic of a service whose address is unknown.
func (e *exporter) withoutService(objects, topic, flag string) error {
	if has(e.state.Topics, topic) {
		return fmt.Errorf("the %s are missing, although topic %s exists; add %s URL", objects, topic, flag)
	}

	e.out.Warnings = append(e.out.Warnings, fmt.Sprintf("if the cluster has %s, add %s URL", objects, flag))
	return nil
}
