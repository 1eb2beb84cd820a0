package kafka

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
)

// clusterTool shows the cluster's id and nodes, and unregisters brokers.
func clusterTool() tool {
	return tool{
		name: "kafka-cluster", short: "Show a cluster's id and nodes, and unregister brokers, like kafka-cluster.sh",
		about: "The Kafka cluster tool.",
		example: `  klamm kafka-cluster cluster-id --bootstrap-server localhost:9092
  klamm kafka-cluster list-endpoints --bootstrap-server localhost:9092
  klamm kafka-cluster unregister --bootstrap-server localhost:9092 --id 4`,
		verbs: verbs{"cluster-id", "unregister", "list-endpoints"},
		options: func(f *pflag.FlagSet) {
			f.String("bootstrap-controller", "", "The `controllers` to connect to, host:port[,host:port].")
			clientConfig(f)
			f.String("config", "", "The old name of --command-config.")
			f.String("id", "", "unregister: the `id` of the broker.")
			f.Bool("include-fenced-brokers", false, "list-endpoints: show fenced brokers too.")
		},
		run: runCluster,
	}
}

// runCluster is kafka-cluster.
func runCluster(r *run) error {
	verb, err := r.verb()
	if err != nil {
		return err
	}
	if err := r.rename("config", "command-config"); err != nil {
		return err
	}
	id := int64(0)
	if verb == "unregister" {
		if !r.has("id") {
			return r.badLine("argument --id/-i is required")
		}
		if id, err = strconv.ParseInt(r.text("id"), 10, 32); err != nil {
			return r.badLine("argument --id/-i: could not convert '%s' to Integer (For input string: \"%[1]s\")", r.text("id"))
		}
	}
	if !r.hasAny("bootstrap-server", "bootstrap-controller") {
		return r.badLine("one of the arguments --bootstrap-server/-b --bootstrap-controller/-C is required")
	}
	if err := r.seeds(); err != nil {
		return err
	}
	if verb == "unregister" {
		req := kmsg.NewPtrUnregisterBrokerRequest()
		req.BrokerID = int32(id)
		_, err := client.Checked(ask[*kmsg.UnregisterBrokerResponse](r, req))
		if err != nil && strings.Contains(err.Error(), "too old") { // the client library has no name for this error
			r.println("The target cluster does not support the broker unregistration API.")
			return nil
		}
		if err != nil {
			return plainf("%s", caused(err))
		}
		r.printf("Broker %d is no longer registered.\n", id)
		return nil
	}
	req := r.describeCluster()
	req.IncludeFencedBrokers = r.has("include-fenced-brokers")
	resp, err := client.Checked(ask[*kmsg.DescribeClusterResponse](r, req))
	if err != nil {
		return plainf("%s", caused(err))
	}
	if verb == "cluster-id" {
		r.printf("Cluster ID: %s\n", resp.ClusterID)
		return nil
	}
	r.printEndpoints(resp.Brokers)
	return nil
}

// printEndpoints prints the brokers or controllers. The columns are as wide as in Apache's tool, which leaves headers out of
// account.
func (r *run) printEndpoints(nodes []kmsg.DescribeClusterResponseBroker) {
	host, rack := 0, 0
	for _, n := range nodes {
		host, rack = max(host, len(n.Host)), max(rack, len(client.Deref(n.Rack)))
	}
	rack = cmp.Or(rack, 10)
	slices.SortStableFunc(nodes, func(x, y kmsg.DescribeClusterResponseBroker) int { return int(x.NodeID) - int(y.NodeID) })
	if r.has("bootstrap-controller") {
		r.printf("%-10s %-*s %-10s %-*s %-15s\n", "ID", host, "HOST", "PORT", rack, "RACK", "ENDPOINT_TYPE")
		for _, n := range nodes {
			r.printf("%-10d %-*s %-10d %-*s %-15s\n", n.NodeID, host, n.Host, n.Port, rack, deref(n.Rack, "null"), "controller")
		}
		return
	}
	r.printf("%-10s %-*s %-10s %-*s %-10s %-15s\n", "ID", host, "HOST", "PORT", rack, "RACK", "STATE", "ENDPOINT_TYPE")
	for _, n := range nodes {
		state := "unfenced"
		if n.IsFenced {
			state = "fenced"
		}
		r.printf("%-10d %-*s %-10d %-*s %-10s %-15s\n", n.NodeID, host, n.Host, n.Port, rack, deref(n.Rack, "null"), state, "broker")
	}
}
