package kafka

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client/health"
)

// apiVersionsTool prints the API versions that the brokers support.
func apiVersionsTool() tool {
	return tool{
		name: "kafka-broker-api-versions", short: "Show which API versions brokers support, like kafka-broker-api-versions.sh",
		about:   "This tool helps to retrieve broker version information.",
		example: "  klamm kafka-broker-api-versions --bootstrap-server localhost:9092",
		options: clientConfig,
		run:     runAPIVersions,
	}
}

// runAPIVersions is kafka-broker-api-versions.
func runAPIVersions(r *run) error {
	if err := r.need("bootstrap-server"); err != nil {
		return err
	}
	if err := r.admin(); err != nil {
		return err
	}
	brokers, err := r.cl.Admin.ListBrokers(r.ctx)
	if err != nil {
		return err
	}
	versions, err := r.cl.Admin.ApiVersions(r.ctx)
	if err != nil {
		return err
	}
	for _, b := range brokers {
		r.printf("%s:%d (id: %d rack: %s isFenced: false) -> ", b.Host, b.Port, b.NodeID, deref(b.Rack, "null"))
		r.println(apiVersions(versions[b.NodeID]))
	}
	return nil
}

// apiVersions lists the requests that a broker supports, with the versions that klamm can use.
func apiVersions(b kadm.BrokerApiVersions) string {
	if b.Err != nil {
		return "ERROR: " + message(b.Err)
	}
	var lines []string
	for _, k := range health.APIs(b.NodeID, b.Raw()) {
		name := strings.NewReplacer("ACL", "Acl", "ID", "Id", "SASL", "Sasl", "SCRAM", "Scram", "PartitionAssign", "PartitionReassign").Replace(k.Name)
		span := fmt.Sprint(k.Min)
		if k.Max != k.Min {
			span = fmt.Sprintf("%d to %d", k.Min, k.Max)
		}
		switch {
		case k.Max < 0:
			span = "UNSUPPORTED"
		case k.ClientMax < 0:
			name = "UNKNOWN"
		case k.Used < 0:
			span += " [unusable: node too new]"
		default:
			span += fmt.Sprintf(" [usable: %d]", k.Used)
		}
		lines = append(lines, fmt.Sprintf("\n\t%s(%d): %s", name, k.Key, span))
	}
	return "(" + strings.Join(lines, ",") + "\n)"
}
