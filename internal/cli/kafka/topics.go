package kafka

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reassign"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/topics"
)

// configsNote points at the tool that alters configurations.
const configsNote = " (To alter topic configurations, the kafka-configs tool can be used.)"

// topicsTool creates, lists, describes, alters and deletes topics.
func topicsTool() tool {
	return tool{
		name: "kafka-topics", short: "Create, list, describe, alter and delete topics, like kafka-topics.sh",
		about: "Create, delete, describe, or change a topic.",
		example: `  klamm kafka-topics --bootstrap-server localhost:9092 --list
  klamm kafka-topics --bootstrap-server localhost:9092 --create --topic orders --partitions 6
  klamm kafka-topics --bootstrap-server localhost:9092 --describe --topic orders
  klamm kafka-topics --bootstrap-server localhost:9092 --delete --topic orders`,
		prefix: "Error while executing topic command : ", stdout: true,
		options: func(f *pflag.FlagSet) {
			clientConfig(f)
			f.Bool("list", false, "List topics.")
			f.Bool("create", false, "Create a topic.")
			f.Bool("delete", false, "Delete topics.")
			f.Bool("alter", false, "Change the number of partitions."+configsNote)
			f.Bool("describe", false, "Describe topics.")
			f.String("topic", "", "The `topic`. Except with --create, it can be a regular expression.")
			f.String("topic-id", "", "The `id` of the topic to describe.")
			f.StringArray("config", nil, "A configuration `key=value` for the topic to create. Can be repeated."+configsNote)
			f.StringArray("delete-config", nil, "Has had no effect since Kafka 4.0.")
			f.Int32("partitions", 0, "The `number` of partitions; without it, a new topic has the broker's default. Adding partitions changes which partition a key goes to.")
			f.Int32("replication-factor", 0, "The `number` of replicas of each partition; the broker's default if it is missing.")
			f.String("replica-assignment", "", "The brokers of each partition's replicas, the preferred leader first: `broker:broker,broker:broker`.")
			f.Bool("under-replicated-partitions", false, "Describe only partitions with replicas that are not in sync.")
			f.Bool("unavailable-partitions", false, "Describe only partitions without a leader.")
			f.Bool("under-min-isr-partitions", false, "Describe only partitions with fewer replicas in sync than min.insync.replicas.")
			f.Bool("at-min-isr-partitions", false, "Describe only partitions with exactly min.insync.replicas replicas in sync.")
			f.Bool("topics-with-overrides", false, "Describe only topics with configurations of their own.")
			f.Bool("if-exists", false, "Do nothing if the topic does not exist.")
			f.Bool("if-not-exists", false, "Do nothing if the topic to create exists.")
			f.Bool("exclude-internal", false, "Leave out internal topics.")
			f.Int32("partition-size-limit-per-response", 2000, "The largest `number` of partitions that a broker describes in one response.")
		},
		run: runTopics,
	}
}

// runTopics is kafka-topics.
func runTopics(r *run) error {
	if err := r.checkTopics(); err != nil {
		return err
	}
	assignment, err := parseAssignment(r.text("replica-assignment"))
	if err != nil {
		return err
	}
	if err := r.admin(); err != nil {
		return err
	}
	if r.has("create") {
		return r.createTopic(assignment)
	}
	topics, err := r.selectedTopics()
	switch {
	case err != nil:
		return err
	case r.has("list"):
		r.println(strings.Join(client.TopicNames(topics), "\n"))
		return nil
	case len(topics) == 0:
		return nil
	case r.has("alter"):
		return r.addPartitions(topics, assignment)
	case r.has("describe"):
		return r.describeTopics(topics)
	}
	res, err := r.cl.Admin.DeleteTopics(r.ctx, client.TopicNames(topics)...)
	for _, t := range res.Sorted() {
		err = cmp.Or(err, failure.WithMessage(t.Err, t.ErrMessage))
	}
	return err
}

// checkTopics rejects the command lines that Java's tool rejects.
func (r *run) checkTopics() error {
	actions := r.given("alter", "create", "describe", "list", "delete")
	if len(actions) != 1 {
		return usagef("Command must include exactly one action: --list, --describe, --create, --alter or --delete")
	}
	if r.has("delete-config") {
		fmt.Fprintln(r.err, "delete-config option is no longer supported and deprecated since version 4.0. The config will be fully removed in future releases.")
	}
	action := actions[0]
	switch {
	case !r.has("bootstrap-server"):
		return plainf("--bootstrap-server must be specified")
	case action == "describe" && r.has("if-exists") && !r.hasAny("topic", "topic-id"):
		return usagef("--topic or --topic-id is required to describe a topic")
	case action != "describe" && action != "list" && !r.has("topic"):
		return r.need("topic")
	case action == "alter" && r.has("config"):
		return usagef("Option combination \"[[bootstrap-server], [config]]\" can't be used with option \"[alter]\"%s", configsNote)
	case action == "alter" && !r.has("partitions"):
		return r.need("partitions")
	}
	reports := r.given(partitionReports[:]...)
	for _, o := range []struct {
		names   []string
		actions string
	}{
		{[]string{"config", "partitions", "replica-assignment"}, "alter create"},
		{[]string{"replication-factor", "if-not-exists"}, "create"},
		{append(reports, "topics-with-overrides"), "describe"},
		{[]string{"if-exists"}, "alter delete describe"},
		{[]string{"exclude-internal"}, "list describe"},
	} {
		if wrong := r.given(o.names...); len(wrong) > 0 && !strings.Contains(o.actions, action) {
			return r.not(wrong[0], action)
		}
	}
	if action == "create" {
		return r.not("replica-assignment", "partitions", "replication-factor")
	}
	return r.not("topics-with-overrides", reports...)
}

// partitionReports are the options that choose which partitions --describe prints.
var partitionReports = [...]string{"under-replicated-partitions", "under-min-isr-partitions", "at-min-isr-partitions", "unavailable-partitions"}

// parseAssignment reads --replica-assignment: the brokers of a partition are separated by colons, partitions by commas.
func parseAssignment(s string) (all [][]int32, err error) {
	if s == "" {
		return nil, nil
	}
	for i, part := range strings.Split(s, ",") {
		var brokers []int32
		for b := range strings.SplitSeq(part, ":") {
			id, err := strconv.ParseInt(strings.TrimSpace(b), 10, 32)
			if err != nil {
				return nil, saysf("For input string: %q", strings.TrimSpace(b))
			}
			if slices.Contains(brokers, int32(id)) {
				return nil, saysf("Partition replica lists may not contain duplicate entries: %d", id)
			}
			brokers = append(brokers, int32(id))
		}
		if i > 0 && len(brokers) != len(all[0]) {
			return nil, saysf("Partition %d has different replication factor: [%s]", i, strings.ReplaceAll(part, ":", ", "))
		}
		all = append(all, brokers)
	}
	return all, nil
}

// createTopic is --create.
func (r *run) createTopic(assignment [][]int32) error {
	req := topics.Spec{Partitions: -1, Replicas: -1, Assign: assignment}.Request(r.text("topic"))
	req.TimeoutMillis = 30000
	t := &req.Topics[0]
	for _, c := range r.all("config") {
		k, v, ok := strings.Cut(c, "=")
		if !ok || strings.TrimSpace(v) == "" || strings.Contains(v, "=") {
			return saysf(`requirement failed: Invalid topic config: all configs to be added must be in the format "key=val".`)
		}
		conf := kmsg.NewCreateTopicsRequestTopicConfig()
		conf.Name, conf.Value = strings.TrimSpace(k), kmsg.StringPtr(strings.TrimSpace(v))
		t.Configs = append(t.Configs, conf)
	}
	if strings.ContainsAny(t.Topic, "._") {
		r.println("WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could collide. To avoid issues it is best to use either, but not both.")
	}
	if r.has("replication-factor") {
		n := r.number("replication-factor")
		if n < 1 || n > math.MaxInt16 {
			return saysf("The replication factor must be between 1 and %d inclusive", math.MaxInt16)
		}
		t.ReplicationFactor = int16(n)
	}
	if r.has("partitions") {
		if t.NumPartitions = int32(r.number("partitions")); t.NumPartitions < 1 {
			return saysf("The partitions must be greater than 0")
		}
	}
	res, err := req.RequestWith(r.ctx, r.cl)
	if err != nil {
		return err
	}
	err = kerr.ErrorForCode(res.Topics[0].ErrorCode)
	switch {
	case err == kerr.TopicAlreadyExists && r.has("if-not-exists"):
		return nil
	case err != nil:
		return failure.WithMessage(err, deref(res.Topics[0].ErrorMessage, ""))
	}
	r.println("Created topic " + t.Topic + ".")
	return nil
}

// deref returns the string that s points to, or a default for nil.
func deref(s *string, otherwise string) string {
	if s == nil {
		return otherwise
	}
	return *s
}

// selectedTopics returns the topics that --topic or --topic-id selects, or all, in the order of their names.
func (r *run) selectedTopics() ([]kadm.TopicDetail, error) {
	match, err := topicFilter(r.text("topic"))
	if err != nil {
		return nil, err
	}
	id := r.text("topic-id")
	found, err := r.cl.Admin.ListTopicsWithInternal(r.ctx)
	topics := slices.DeleteFunc(found.Sorted(), func(t kadm.TopicDetail) bool {
		return t.Err != nil || r.has("exclude-internal") && t.IsInternal || id == "" && !match(t.Topic) || id != "" && id != base64.RawURLEncoding.EncodeToString(t.ID[:])
	})
	switch {
	case err != nil || len(topics) > 0 || r.hasAny("list", "if-exists"):
		return topics, err
	case id != "":
		return nil, saysf("TopicId '%s' does not exist as expected", id)
	case r.has("topic"):
		return nil, saysf("Topic '%s' does not exist as expected", r.text("topic"))
	}
	return nil, nil
}

// topicFilter returns Java's topic filter: a regular expression for the whole name, in which a comma means "or". An
// empty one accepts all.
func topicFilter(text string) (func(string) bool, error) {
	text = strings.Trim(strings.NewReplacer(",", "|", " ", "").Replace(text), `"'`)
	if text == "" {
		return func(string) bool { return true }, nil
	}
	re, err := regexp.Compile("^(?:" + text + ")$")
	if err != nil {
		return nil, saysf("%s is an invalid regex.", text)
	}
	return re.MatchString, nil
}

// addPartitions is --alter.
func (r *run) addPartitions(topics []kadm.TopicDetail, assignment [][]int32) error {
	req := kmsg.NewPtrCreatePartitionsRequest()
	req.TimeoutMillis = 30000
	for _, d := range topics {
		t := kmsg.NewCreatePartitionsRequestTopic()
		t.Topic, t.Count = d.Topic, int32(r.number("partitions"))
		for _, brokers := range assignment[min(len(d.Partitions), len(assignment)):] {
			a := kmsg.NewCreatePartitionsRequestTopicAssignment()
			a.Replicas = brokers
			t.Assignment = append(t.Assignment, a)
		}
		req.Topics = append(req.Topics, t)
	}
	res, err := req.RequestWith(r.ctx, r.cl)
	if err != nil {
		return err
	}
	for _, t := range res.Topics {
		err = cmp.Or(err, failure.OfCode(t.ErrorCode, t.ErrorMessage))
	}
	return err
}

// describeTopics is --describe.
func (r *run) describeTopics(topics []kadm.TopicDetail) error {
	eligible, err := r.eligibleLeaders(topics)
	if err != nil {
		return err
	}
	moving, err := reassign.Ongoing(r.ctx, r.cl, nil)
	if err != nil {
		moving = nil // not every cluster tells
	}
	configs := settings.Describe(r.ctx, r.cl, settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: client.TopicNames(topics)})
	for _, t := range topics {
		config := configs[t.Topic]
		if config.Err != nil {
			return failure.WithMessage(config.Err, config.Message)
		}
		var own []string
		for _, row := range config.Rows {
			if !row.IsDefault() {
				own = append(own, row.Key+"="+deref(row.Value, "null"))
			}
		}
		partitions := t.Partitions.Sorted()
		factor := func(p kadm.PartitionDetail) int {
			return len(p.Replicas) - len(moving[t.Topic][p.Partition].AddingReplicas)
		}
		if !r.hasAny(partitionReports[:]...) && (!r.has("topics-with-overrides") || len(own) > 0) {
			r.printf("Topic: %s\tTopicId: %s\tPartitionCount: %d\tReplicationFactor: %d\tConfigs: %s\n", t.Topic, base64.RawURLEncoding.EncodeToString(t.ID[:]), len(partitions), factor(partitions[0]), strings.Join(own, ","))
		}
		minISR, _ := config.Int("min.insync.replicas")
		for _, p := range partitions {
			if !r.reported(p, factor(p), max(1, int(minISR))) {
				continue
			}
			leader := "none"
			if p.Leader >= 0 {
				leader = fmt.Sprint(p.Leader)
			}
			r.printf("\tTopic: %s\tPartition: %d\tLeader: %s\tReplicas: %s\tIsr: %s", t.Topic, p.Partition, leader, humanize.IDs(p.Replicas), humanize.IDs(p.ISR))
			if m, ok := moving[t.Topic][p.Partition]; ok {
				r.printf("\tAdding Replicas: %s\tRemoving Replicas: %s", humanize.IDs(m.AddingReplicas), humanize.IDs(m.RemovingReplicas))
			}
			elr, last := "N/A", "N/A"
			if e, ok := eligible[kadm.Partition{Topic: t.Topic, Partition: p.Partition}]; ok {
				elr, last = humanize.IDs(e.EligibleLeaderReplicas), humanize.IDs(e.LastKnownELR)
			}
			r.printf("\tElr: %s\tLastKnownElr: %s\n", elr, last)
		}
	}
	return nil
}

// reported reports whether --describe prints a partition, given its number of replicas.
func (r *run) reported(p kadm.PartitionDetail, replicas, minISR int) bool {
	return !r.hasAny(partitionReports[:]...) && !r.has("topics-with-overrides") ||
		r.has("under-replicated-partitions") && replicas > len(p.ISR) ||
		r.has("unavailable-partitions") && p.Leader < 0 ||
		r.has("under-min-isr-partitions") && (p.Leader < 0 || len(p.ISR) < minISR) ||
		r.has("at-min-isr-partitions") && len(p.ISR) == minISR
}

// eligibleLeaders returns the partitions of topics with their eligible leader replicas (KIP-966), or none if the
// cluster does not know them.
func (r *run) eligibleLeaders(topics []kadm.TopicDetail) (map[kadm.Partition]kmsg.DescribeTopicPartitionsResponseTopicPartition, error) {
	brokers, err := r.cl.Admin.ApiVersions(r.ctx)
	if err != nil {
		return nil, err
	}
	for _, b := range brokers {
		if _, ok := b.KeyMaxVersion(int16(kmsg.DescribeTopicPartitions)); !ok {
			return nil, nil
		}
	}
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	req.ResponsePartitionLimit = int32(r.number("partition-size-limit-per-response"))
	for _, t := range topics {
		rt := kmsg.NewDescribeTopicPartitionsRequestTopic()
		rt.Topic = t.Topic
		req.Topics = append(req.Topics, rt)
	}
	all := map[kadm.Partition]kmsg.DescribeTopicPartitionsResponseTopicPartition{}
	for {
		res, err := req.RequestWith(r.ctx, r.cl)
		if err != nil {
			return nil, err
		}
		for _, t := range res.Topics {
			for _, p := range t.Partitions {
				all[kadm.Partition{Topic: deref(t.Topic, ""), Partition: p.Partition}] = p
			}
		}
		if res.NextCursor == nil {
			return all, nil
		}
		next := kmsg.NewDescribeTopicPartitionsRequestCursor()
		next.Topic, next.Partition = res.NextCursor.Topic, res.NextCursor.Partition
		req.Cursor = &next
	}
}
