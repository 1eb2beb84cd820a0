package impact

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/security/auth"
)

// Service is the kind of a Use by a service that keeps its state in the topic.
const Service reports.Kind = "service"

// sampleOffsets is how many of a partition's last offsets are read to recognize a service's topic. Some may be the markers of
// transactions.
const sampleOffsets = 8

// serviceTitles has what messages call the services with state, by their names in reports.
var serviceTitles = map[string]string{
	"registry": "the schema registry",
	"connect":  "Connect",
	"sql":      "the SQL server",
	"mirror":   "the mirror service",
}

// addServices notes the topics that the services say they keep their state in.
func (j *Jobs) addServices(all []reports.Report) {
	for _, r := range all {
		state := reports.Running
		if r.Unknown != "" {
			state = reports.Unknown
		} else if r.Problem != "" && !r.Starting {
			state = reports.Failed
		}

		for _, topic := range append([]string{r.StateTopic}, r.OtherTopics...) {
			// An instance that has died says nothing about those that still run.
			if _, isKnown := j.services[topic]; topic != "" && (!isKnown || state != reports.Unknown) {
				j.services[topic] = serviceUse(r.Service, state)
			}
		}
	}
}

// serviceOf returns the service that keeps its state in a topic. It knows the default names also while the service is stopped.
func (j *Jobs) serviceOf(topic string) (Use, bool) {
	if use, ok := j.services[topic]; ok {
		return use, true
	}

	switch {
	case reports.IsCommandTopic(topic):
		return serviceUse("sql", reports.Unknown), true
	case topic == "_schemas":
		return serviceUse("registry", reports.Unknown), true
	case topic == mirrors.StateTopic:
		return serviceUse("mirror", reports.Unknown), true
	case topic == "connect-configs", topic == "connect-offsets", topic == "connect-status":
		return serviceUse("connect", reports.Unknown), true
	}
	return Use{}, false
}

// recognizeServices finds out which topics have the state of a stopped service, or of one that does not report. Their
// names can be anything, so it looks at the last records of each compacted topic.
func (j *Jobs) recognizeServices(ctx context.Context, cl *client.Client, names []string) {
	ctx, cancel := context.WithTimeout(ctx, jobsTimeout)
	defer cancel()

	ctx = client.WithRightsCheck(ctx, acls.RightsCheck(cl))
	names = slices.DeleteFunc(names, func(name string) bool { return Describe(j.Using(name), Owns, name) != "" })
	policies := settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: names, Keys: []string{keyPolicy}}
	configs := settings.Describe(ctx, cl, policies)
	names = slices.DeleteFunc(names, func(name string) bool { return configs[name].Value(keyPolicy) != "compact" })

	refusals := client.ForbiddenAmong(ctx, auth.Read, auth.Topic, names)
	names = slices.DeleteFunc(names, func(name string) bool { return refusals[name] != nil })
	if len(names) == 0 {
		return
	}

	query := records.Query{Topics: names, Range: records.Last(sampleOffsets)}
	query.Range.To = records.Whole().To
	query.PartitionBytes = 1

	err := records.Scan(ctx, cl, query, func(r *kgo.Record) error {
		if service := serviceOfRecord(r); service != "" {
			j.services[r.Topic] = serviceUse(service, reports.Unknown)
		}
		return nil
	})
	if err != nil {
		j.othersErr = cmp.Or(j.othersErr, fmt.Errorf("a compacted topic cannot be read: %s", health.ErrorText(err)))
	}
}

// serviceOfRecord returns the service that writes such records to its state topics, or "".
func serviceOfRecord(r *kgo.Record) string {
	is := func(keyPrefix, field string) bool {
		return bytes.HasPrefix(r.Key, []byte(keyPrefix)) && bytes.Contains(r.Value, []byte(`"`+field+`":`))
	}

	switch {
	case is("connector-", "properties"), is("task-", "properties"), is("commit-", "tasks"), is("target-state-", "state"):
		return "connect"
	case is("status-connector-", "worker_id"), is("status-task-", "worker_id"), is("status-topic-", "discoverTimestamp"):
		return "connect"
	case isSourcePartition(r.Key):
		return "connect"
	case bytes.HasPrefix(r.Key, []byte("{")) && bytes.Contains(r.Key, []byte(`"keytype":`)):
		return "registry"
	}
	return ""
}

// isSourcePartition reports whether a key is a JSON array of a connector's name and a partition, as in Connect's offsets.
func isSourcePartition(key []byte) bool {
	var name string
	var partition map[string]any
	parts := []any{&name, &partition}
	return json.Unmarshal(key, &parts) == nil && len(parts) == 2 && name != "" && partition != nil
}

func serviceUse(name string, state reports.State) Use {
	return Use{Role: Owns, Kind: Service, Name: name, Title: cmp.Or(serviceTitles[name], "service "+name), State: state}
}
