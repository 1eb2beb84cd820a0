package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/decode"
	"github.com/klamm/klamm/internal/client/delays"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/manifest"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/shares"
	"github.com/klamm/klamm/internal/client/topics"
)

func topicRoutes() []route {
	return []route{
		{"GET /topics", reads, listTopics},
		{"GET /topic", reads, describeTopic},
		{"GET /topic/groups", reads, listReaders},
		{"GET /topic/redrive", reads, listLetterWriters},
		{"GET /topic/pending", reads, listPending},
		{"GET /topic/config", reads, describeTopicConfig},
		{"GET /topic/jobs", reads, listTopicJobs},
		{"GET /topic/impact", reads, previewTopicChange},
		{"POST /topics/create", changes, createTopic},
		{"POST /topic/config", changes, alterTopicConfig},
		{"POST /topic/delete", changes, deleteTopic},
	}
}

// listTopics asks for sizes only of the topics on the page, unless it has to sort by them.
func listTopics(q *request) (any, error) {
	all, err := q.client.Admin.ListTopicsWithInternal(q.ctx)
	if err != nil {
		return nil, failure.Wrap(err, "could not list the topics")
	}
	showsInternal := q.query.Has("internal") || strings.HasPrefix(q.query.Get("filter"), "_")
	var unread error
	names := slices.DeleteFunc(all.Names(), func(name string) bool {
		if !q.matches(name) || !showsInternal && isHidden(all[name]) {
			return true
		}
		if err := all[name].Err; err != nil {
			unread = fmt.Errorf("%s cannot be described: %w", name, err)
		}
		return all[name].Err != nil
	})
	if q.query.Has("problems") {
		client.DropLeaders(q.client.Stranded(q.ctx), all.Sorted()...)
		names = slices.DeleteFunc(names, func(name string) bool {
			return topics.Summarize([]kadm.TopicDetail{all[name]})[0].Problem == ""
		})
		names = usersFirst(names, all)
	}
	summarize := func(names []string) []topics.Summary {
		details := client.Map(names, func(name string) kadm.TopicDetail { return all[name] })
		rows := topics.Summarize(details)
		if !q.query.Has("brief") {
			topics.AddDetails(q.ctx, q.client, details, rows, false)
		}
		return rows
	}
	var weight func(topics.Summary) int64
	column, descending := strings.CutPrefix(q.query.Get("sort"), "-")
	switch column {
	case "partitions":
		weight = func(t topics.Summary) int64 { return int64(t.Partitions) }
	case "records":
		weight = func(t topics.Summary) int64 { return client.Deref(t.Records) }
	case "rate":
		weight = func(t topics.Summary) int64 { return int64(1000 * client.Deref(t.RecordRate)) }
	case "bytes":
		weight = func(t topics.Summary) int64 { return client.Deref(t.Bytes) }
	default:
		if descending {
			slices.Reverse(names)
		}
		page, err := paginate(q, names)
		return incomplete(list{summarize(page), len(names)}, "topics", unread), err
	}
	rows := summarize(names)
	slices.SortStableFunc(rows, func(x, y topics.Summary) int { return directed(cmp.Compare(weight(x), weight(y)), descending) })
	page, err := paginate(q, rows)
	return incomplete(list{page, len(rows)}, "topics", unread), err
}

// isHidden reports whether a topic is internal or belongs to a service. Such topics are listed only on request.
func isHidden(t kadm.TopicDetail) bool {
	return t.IsInternal || strings.HasPrefix(t.Topic, "_") || topics.OfService(t.Topic)
}

// usersFirst moves the hidden topics to the end of a list.
func usersFirst(names []string, all kadm.TopicDetails) []string {
	hidden := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !isHidden(all[name]) })
	users := slices.DeleteFunc(names, func(name string) bool { return isHidden(all[name]) })
	return append(users, hidden...)
}

// directed returns the result of a comparison for the direction of a column.
func directed(order int, descending bool) int {
	if descending {
		return -order
	}
	return order
}

func describeTopic(q *request) (any, error) {
	t, err := topics.FindOne(q.ctx, q.client, q.query.Get("name"))
	if err != nil {
		return nil, err
	}

	type page struct {
		topics.Description
		Version      string `json:"version"`
		IsDelayTopic bool   `json:"is_delay_topic"`
		// Format is what the page decodes keys and values as, unless the user chooses.
		Format string `json:"format"`
		// ClosedTabs are those that the user lacks the rights for.
		ClosedTabs []string `json:"closed_tabs"`
	}
	delayed, _ := delays.Among(q.ctx, q.client, kadm.TopicDetails{t.Topic: t}) // the page is useful without it
	p := page{Description: q.descriptionOf(t), Version: topicVersion(t), IsDelayTopic: len(delayed) > 0}
	if decode.IsInternal(t.Topic) {
		p.Format = decode.Internal
	}
	p.ClosedTabs = q.closed(topicTabs(), target{name: t.Topic})
	return p, nil
}

// descriptionOf describes a topic. A leader that is down counts as none, even if no controller can say so.
func (q *request) descriptionOf(t kadm.TopicDetail) topics.Description {
	describe := func() topics.Description {
		return topics.Describe(q.ctx, q.client, []kadm.TopicDetail{t}, q.client.Now(), 0, false)[0]
	}

	found := describe()
	hasLeader := func(index int32) bool { return t.Partitions[index].Leader >= 0 }
	if !slices.ContainsFunc(found.Unread, hasLeader) {
		return found
	}

	client.DropLeaders(q.client.Stranded(q.ctx), t)
	return describe()
}

// listReaders returns the groups of all types that have offsets in a topic, with only those offsets.
func listReaders(q *request) (any, error) {
	topic := q.query.Get("name")
	reading, some, err := shares.Reading(q.ctx, q.client, topic)
	if err != nil {
		return nil, err
	}
	groups.AddTimes(q.ctx, q.client, reading)

	type reader struct {
		Group string `json:"group"`
		Type  string `json:"type"`
		State string `json:"state"`
		Note  string `json:"note"`
		Query string `json:"query"`
		groups.TopicLag
	}
	readers := []reader{}
	for _, g := range reading {
		for _, lag := range groups.LagOf(g).Topics {
			if lag.Topic == topic {
				readers = append(readers, reader{g.Group, g.Type, g.State, lag.Note(), g.Query, lag})
			}
		}
	}
	return incomplete(list{readers, len(readers)}, "groups", some), nil
}

// listLetterWriters returns the share groups whose dead letter topic this is.
func listLetterWriters(q *request) (any, error) {
	return shares.WithLetterTopic(q.ctx, q.client, q.query.Get("name"))
}

// topicConfig is the configuration of a topic.
type topicConfig struct {
	Rows    []settings.Row `json:"rows"`
	Version string         `json:"version"`
}

func describeTopicConfig(q *request) (any, error) { return q.readTopicConfig(q.query.Get("name")) }

func (q *request) readTopicConfig(name string) (topicConfig, error) {
	query := settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: []string{name}, Documentation: true}
	config := settings.Describe(q.ctx, q.client, query)[name]
	if f := config.Failure("could not read the configuration of topic %s", name); f != nil {
		return topicConfig{}, f
	}

	t, err := topics.FindOne(q.ctx, q.client, name)
	return topicConfig{config.Rows, configVersion(t, config)}, err
}

// alterTopicConfig sets a key, or resets it if the value is null.
func alterTopicConfig(q *request) (any, error) {
	var body struct {
		Name, Key, Seen string
		Value           *string
	}
	if err := q.decode(&body); err != nil {
		return nil, err
	}

	current, err := q.readTopicConfig(body.Name)
	if err != nil {
		return nil, err
	}
	if err := checkSeen("the configuration of topic "+body.Name, body.Seen, current.Version); err != nil {
		return nil, err
	}

	change := configChange(body.Key, body.Value)
	outcome := settings.Alter(q.ctx, q.client, kmsg.ConfigResourceTypeTopic, []string{body.Name}, []settings.Change{change}, false)[0]
	if f := outcome.Failure("could not change topic %s", body.Name); f != nil {
		return nil, f
	}
	return nil, nil
}

// configChange returns the change that sets a key, or resets it if value is nil.
func configChange(key string, value *string) settings.Change {
	if value == nil {
		return settings.Change{Key: key, Op: kmsg.IncrementalAlterConfigOpDelete}
	}
	return settings.Change{Key: key, Op: kmsg.IncrementalAlterConfigOpSet, Value: new(manifest.WithoutUnit(key, *value))}
}

func createTopic(q *request) (any, error) {
	body := struct {
		Name       string
		Partitions int32
		Replicas   int16
		Configs    map[string]*string
	}{Partitions: -1, Replicas: -1}
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	for key, value := range body.Configs {
		body.Configs[key] = configChange(key, value).Value
	}

	spec := topics.Spec{Partitions: body.Partitions, Replicas: body.Replicas, Configs: body.Configs}
	_, fails, err := spec.Create(q.ctx, q.client, []string{body.Name}, topics.CreateOptions{})
	return nil, cmp.Or(err, firstFailure(fails))
}

// deleteTopic returns until when the topic can be restored, in ms since 1970, or 0.
func deleteTopic(q *request) (any, error) {
	var body struct {
		Name, Seen string
		// Empty says that the user was shown no records. Their number would not do, because it changes all the time.
		Empty bool
	}
	if err := q.decode(&body); err != nil {
		return nil, err
	}

	t, err := q.findSeenTopic(body.Name, body.Seen)
	if err != nil {
		return nil, err
	}
	if body.Empty && !q.isEmpty(t) {
		return nil, &failure.Error{
			Code: failure.CodeRefused,
			What: "nothing was deleted, because topic " + body.Name + " was shown as empty, and may have records now",
			Try:  "check who writes to it, and decide again",
		}
	}

	results, err := topics.Delete(q.ctx, q.client, topics.Doomed{Names: []string{body.Name}})
	if err != nil || len(results) == 0 {
		return nil, err
	}
	if f := results[0].Failure; f != nil {
		return nil, f
	}
	topics.Settle(q.ctx, q.client, map[string]int{body.Name: 0})
	return map[string]int64{"until": results[0].Until}, nil
}
