package reconcile

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/failure"
)

// Kind is a part of the settings.
type Kind string

// The kinds, as commands print them.
const (
	KindTopic         Kind = "topic"
	KindBrokers       Kind = "setting"
	KindGroup         Kind = "group"
	KindClientMetrics Kind = "client metrics"
	KindACL           Kind = "acl"
	KindQuota         Kind = "quota"
	KindUser          Kind = "user"
)

// AllBrokers is the name of a change of the brokers' defaults.
const AllBrokers = "all brokers"

// resource returns the protocol's type for a kind with a configuration, and the layer of the values that it sets itself.
func (k Kind) resource() (kmsg.ConfigResourceType, kmsg.ConfigSource) {
	switch k {
	case KindTopic:
		return kmsg.ConfigResourceTypeTopic, kmsg.ConfigSourceDynamicTopicConfig
	case KindBrokers:
		return kmsg.ConfigResourceTypeBroker, kmsg.ConfigSourceDynamicDefaultBrokerConfig
	case KindGroup:
		return kmsg.ConfigResourceTypeGroupConfig, kmsg.ConfigSourceGroupConfig
	case KindClientMetrics:
		return kmsg.ConfigResourceTypeClientMetrics, kmsg.ConfigSourceClientMetricsConfig
	}
	panic("reconcile: " + k + " has no configuration")
}

// noun returns the kind as it is written in a sentence.
func (k Kind) noun() string {
	if k == KindACL {
		return "ACL"
	}
	return string(k)
}

// title names a resource with a configuration in a sentence.
func (k Kind) title(name string) string {
	if k == KindBrokers {
		return AllBrokers
	}
	return k.noun() + " " + name
}

// place returns the words that name a cluster in a sentence, or none for an empty name.
func place(preposition, cluster string) string {
	if cluster == "" {
		return ""
	}
	return preposition + cluster
}

// refusal returns the failure for an error that may carry a broker's message.
func refusal(err error, format string, args ...any) *failure.Error {
	return failure.Refusal(err, failure.Message(err), format, args...)
}
