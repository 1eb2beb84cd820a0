package changes

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

var (
	resourceNames = map[int8]string{
		metadata.TopicResource:         "topic",
		metadata.BrokerResource:        "node",
		metadata.GroupResource:         "group",
		metadata.BrokerLoggerResource:  "loggers",
		metadata.ClientMetricsResource: "client-metrics",
	}
	scopes = map[int8]config.Scope{
		metadata.TopicResource:  config.Topic,
		metadata.BrokerResource: config.Broker,
		metadata.GroupResource:  config.Group,
	}
	configOperations = map[int8]string{0: "set", 1: "reset", 2: "append", 3: "subtract"}
)

func (c Cluster) ofConfigs(request wire.Message, emit func(Change)) (covered bool) {
	switch q := request.(type) {
	case *wire.AlterConfigsRequest:
		for _, r := range q.Resources {
			settings := list(r.Configs, func(k wire.AlterConfigsRequestAlterableConfig) string {
				return c.setting(r.ResourceType, k.Name, k.Value)
			})
			emit(configChange(r.ResourceType, r.ResourceName, "replace all settings with "+cmp.Or(settings, "none")))
		}

	case *wire.IncrementalAlterConfigsRequest:
		for _, r := range q.Resources {
			var steps []string
			for _, k := range r.Configs {
				steps = append(steps, configOperations[k.ConfigOperation]+" "+c.setting(r.ResourceType, k.Name, k.Value))
			}

			emit(configChange(r.ResourceType, r.ResourceName, strings.Join(steps, ", ")))
		}

	default:
		return false
	}

	return true
}

func configChange(kind int8, name, detail string) Change {
	return change(cmp.Or(resourceNames[kind], "unknown"), cmp.Or(name, "*"), detail).in(configResult(kind, name))
}

func configResult(kind int8, name string) string { return fmt.Sprint(kind, ":", name) }

// setting returns KEY=VALUE, or only the key if the value could be a secret. That includes the value of a misspelled key, and a
// node's texts, such as URLs.
func (c Cluster) setting(kind int8, name string, value *string) string {
	if value == nil {
		return name
	}

	key, known := c.Keys.Lookup(scopes[kind], name)
	isPlain := known && !key.Secret() && (kind != metadata.BrokerResource || isNumberOrBool(*value))
	if isPlain || kind == metadata.BrokerLoggerResource {
		return name + "=" + *value
	}
	return name
}

func isNumberOrBool(text string) bool {
	_, err := strconv.ParseFloat(text, 64)
	return err == nil || text == "true" || text == "false"
}
