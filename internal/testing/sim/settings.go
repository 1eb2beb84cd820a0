package sim

import (
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
)

// setting is a key, and values for it that must not change what clients read. "" deletes the key.
type setting struct {
	key    string
	values []string
}

// topicSettings returns what an operator changes in topics.
func (r *run) topicSettings() []setting {
	all := []setting{
		{"compression.type", []string{"", "lz4", "snappy", "uncompressed"}},
		{"file.delete.delay.ms", []string{"", "0", "2000"}},
		{"flush.messages", []string{"", "5"}},
		{"flush.ms", []string{"", "100"}},
		{"index.interval.bytes", []string{"", "0", "100"}},
		{"retention.ms", []string{"", "-1", "86400000"}},
		{"segment.jitter.ms", []string{"", "500"}},
		{"segment.ms", []string{"1000", "2000", "60000"}},
	}
	if r.tiers == nil {
		return all
	}
	return append(all,
		setting{"klamm.remote.upload.interval.ms", []string{"", "500", "20000"}},
		setting{"local.retention.bytes", []string{"", "0", "5000"}},
		setting{"local.retention.ms", []string{"", "1000", "10000"}},
	)
}

// brokerSettings returns what an operator changes in one broker, or in all.
func (r *run) brokerSettings() []setting {
	all := []setting{
		{"log.cleaner.threads", []string{"", "2"}},
		{"log.index.interval.bytes", []string{"", "100"}},
		{"log.retention.ms", []string{"", "-1", "86400000"}},
		{"log.roll.jitter.ms", []string{"", "500"}},
		{"num.replica.fetchers", []string{"", "2"}},
	}
	if r.tiers == nil {
		return all
	}
	return append(all,
		setting{"klamm.remote.object.bytes", []string{"", "1024", "65536"}},
		setting{"log.local.retention.ms", []string{"", "1000", "172800000"}},
		setting{"remote.log.manager.copy.max.bytes.per.second", []string{"", "100000"}},
	)
}

// changeSettings changes keys of a topic or of brokers, and changes the same ones again when the faults end.
func changeSettings(r *run) (string, func()) {
	var topic string
	var brokers []int32
	settings, whose := r.brokerSettings(), "all brokers"

	switch r.rand.IntN(4) {
	case 0:
	case 1:
		brokers = r.someBrokers(1)
		whose = fmt.Sprint("broker ", brokers[0])
	default:
		topic = []string{r.load.topic, thinTopic}[r.rand.IntN(2)]
		settings, whose = r.topicSettings(), "topic "+topic
	}

	chosen := r.rand.Perm(len(settings))[:3]
	change := func() string {
		var pairs []string
		for _, i := range chosen {
			s := settings[i]
			pairs = append(pairs, s.key+"="+s.values[r.rand.IntN(len(s.values))])
		}
		return fmt.Sprintf("set %v on %s: %v", pairs, whose, r.configure(topic, brokers, pairs...))
	}
	return change(), func() { r.say("%s", change()) }
}

// configure sets keys, given as key=value, of a topic, or else of some or all brokers. An empty value deletes its key.
func (r *run) configure(topic string, brokers []int32, pairs ...string) error {
	var changes []kadm.AlterConfig
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		change := kadm.AlterConfig{Name: key, Value: &value}
		if value == "" {
			change.Op = kadm.DeleteConfig
		}
		changes = append(changes, change)
	}

	return r.administer(func(ctx context.Context, adm *kadm.Client) (err error) {
		var responses kadm.AlterConfigsResponses
		if topic != "" {
			responses, err = adm.AlterTopicConfigs(ctx, changes, topic)
		} else {
			responses, err = adm.AlterBrokerConfigs(ctx, changes, brokers...)
		}

		if err == nil && responses[0].Err != nil {
			return fmt.Errorf("%w %s", responses[0].Err, responses[0].ErrMessage)
		}
		return err
	})
}
