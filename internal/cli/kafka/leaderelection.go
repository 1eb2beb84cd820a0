package kafka

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client/failure"
)

// leaderElectionTool elects leaders.
func leaderElectionTool() tool {
	return tool{
		name: "kafka-leader-election", short: "Elect the leaders of partitions, like kafka-leader-election.sh",
		about: "This tool attempts to elect a new leader for a set of topic partitions. The type of elections supported are preferred replicas and unclean replicas.",
		example: `  klamm kafka-leader-election --bootstrap-server localhost:9092 --election-type preferred --all-topic-partitions
  klamm kafka-leader-election --bootstrap-server localhost:9092 --election-type preferred --topic orders --partition 0`,
		options: func(f *pflag.FlagSet) {
			clientConfig(f)
			f.String("admin.config", "", "The old name of --command-config.")
			f.String("election-type", "", "The `type` of election: preferred, where the preferred leader does not lead, or unclean, where there is no leader. An unclean election can lose records.")
			f.Bool("all-topic-partitions", false, "Elect the leaders of all partitions that need it.")
			f.String("topic", "", "The `topic` of a single partition.")
			f.Int32("partition", 0, "The `id` of a single partition.")
			f.String("path-to-json-file", "", `A `+"`file`"+` with partitions: {"partitions": [{"topic": "foo", "partition": 1}]}.`)
		},
		run: runLeaderElection,
	}
}

// runLeaderElection is kafka-leader-election.
func runLeaderElection(r *run) error {
	if err := r.rename("admin.config", "command-config"); err != nil {
		return err
	}
	kind := strings.ToUpper(r.text("election-type"))
	scopes := r.given("topic", "all-topic-partitions", "path-to-json-file")
	var missing []string
	for _, name := range []string{"bootstrap-server", "election-type"} {
		if !r.has(name) {
			missing = append(missing, name)
		}
	}
	if r.has("topic") && !r.has("partition") {
		missing = append(missing, "partition")
	}
	how, known := map[string]kadm.ElectLeadersHow{"PREFERRED": kadm.ElectPreferredReplica, "UNCLEAN": kadm.ElectLiveReplica}[kind]
	switch {
	case len(missing) > 0:
		return plainf("Missing required option(s): %s", strings.Join(missing, ", "))
	case len(scopes) != 1:
		return plainf("One and only one of the following options is required: topic, all-topic-partitions, path-to-json-file")
	case !known:
		return plainf("Cannot parse argument '%s' of option election-type", r.text("election-type"))
	}
	var set kadm.TopicsSet // nil for all
	switch scopes[0] {
	case "topic":
		set.Add(r.text("topic"), int32(r.number("partition")))
	case "path-to-json-file":
		var err error
		if set, err = r.readElection(r.text("path-to-json-file")); err != nil {
			return err
		}
	}
	if err := r.admin(); err != nil {
		return err
	}
	res, err := r.cl.Admin.ElectLeaders(r.ctx, how, set)
	if err != nil {
		return plainf("%s", caused(err))
	}
	return r.printElection(kind, res)
}

// printElection prints the results of an election, and fails if a partition did not get a leader.
func (r *run) printElection(kind string, res kadm.ElectLeadersResults) error {
	var done, noop []string
	var failed []kadm.ElectLeadersResult
	for _, p := range electionOrder(res) {
		name := fmt.Sprintf("%s-%d", p.Topic, p.Partition)
		switch {
		case p.Err == nil:
			done = append(done, name)
		case errors.Is(p.Err, kerr.ElectionNotNeeded):
			noop = append(noop, name)
		default:
			failed = append(failed, p)
		}
	}
	if len(done) > 0 {
		r.printf("Successfully completed leader election (%s) for partitions %s\n", kind, strings.Join(done, ", "))
	}
	if len(noop) > 0 {
		r.printf("Valid replica already elected for partitions %s\n", strings.Join(noop, ", "))
	}
	for _, p := range failed {
		r.printf("Error completing leader election (%s) for partition: %s-%d: %s\n", kind, p.Topic, p.Partition, caused(failure.WithMessage(p.Err, p.ErrMessage)))
	}
	if len(failed) > 0 {
		return plainf("%d replica(s) could not be elected", len(failed))
	}
	return nil
}

// electionOrder returns the results by topic and partition.
func electionOrder(res kadm.ElectLeadersResults) (all []kadm.ElectLeadersResult) {
	for _, t := range res {
		for _, p := range t {
			all = append(all, p)
		}
	}
	slices.SortStableFunc(all, func(x, y kadm.ElectLeadersResult) int {
		return cmp.Or(strings.Compare(x.Topic, y.Topic), cmp.Compare(x.Partition, y.Partition))
	})
	return all
}

// readElection reads the partitions of an election from a file.
func (r *run) readElection(path string) (set kadm.TopicsSet, err error) {
	b, err := readDocument(path, plainf("java.io.IOException: Unable to read file %s", path))
	if err != nil {
		return nil, err
	}
	var file struct {
		Partitions *[]struct {
			Topic     string `json:"topic"`
			Partition int32  `json:"partition"`
		} `json:"partitions"`
	}
	if !r.parseJSON(b, &file) {
		return nil, plainf("Replica election data is empty")
	}
	if file.Partitions == nil {
		return nil, plainf("Replica election data is missing \"partitions\" field")
	}
	for _, p := range *file.Partitions {
		if set.Lookup(p.Topic, p.Partition) {
			return nil, plainf("Replica election data contains duplicate partitions: [%s-%d]", p.Topic, p.Partition)
		}
		set.Add(p.Topic, p.Partition)
	}
	return set, nil
}
