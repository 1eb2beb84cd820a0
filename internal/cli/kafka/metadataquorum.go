package kafka

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/properties"
)

// metadataQuorumTool describes the metadata quorum, and changes its voters.
func metadataQuorumTool() tool {
	return tool{
		name: "kafka-metadata-quorum", short: "Describe and change the metadata quorum, like kafka-metadata-quorum.sh",
		about: "This tool describes kraft metadata quorum status.",
		example: `  klamm kafka-metadata-quorum --bootstrap-server localhost:9092 describe --status
  klamm kafka-metadata-quorum --bootstrap-server localhost:9092 describe --replication --human-readable`,
		verbs: verbs{"describe", "add-controller", "remove-controller"},
		options: func(f *pflag.FlagSet) {
			f.String("bootstrap-controller", "", "The `controllers` to connect to, host:port[,host:port].")
			clientConfig(f)
			f.Bool("status", false, "describe: a summary of the quorum.")
			f.Bool("replication", false, "describe: each voter and observer.")
			f.Bool("human-readable", false, "describe --replication: times relative to now.")
			f.String("controller-id", "", "remove-controller: the `id` of the controller.")
			f.String("controller-directory-id", "", "remove-controller: the `id` of its metadata directory.")
			f.Bool("dry-run", false, "add-controller, remove-controller: change nothing.")
		},
		run: runMetadataQuorum,
	}
}

// runMetadataQuorum is kafka-metadata-quorum.
func runMetadataQuorum(r *run) error {
	verb, err := r.verb()
	if err != nil {
		return err
	}
	if !r.hasAny("bootstrap-server", "bootstrap-controller") {
		return r.badLine("one of the arguments --bootstrap-server --bootstrap-controller is required")
	}
	switch {
	case verb == "add-controller":
		return r.addController()
	case verb == "remove-controller":
		return r.removeController()
	case r.has("status") && r.has("replication"):
		return plainf("Only one of --status or --replication should be specified with describe sub-command")
	case r.has("replication"):
		return r.describeReplication()
	case !r.has("status"):
		return plainf("One of --status or --replication must be specified with describe sub-command")
	case r.has("human-readable"):
		return plainf("The option --human-readable is only supported along with --replication")
	}
	return r.describeStatus()
}

// quorum is what the tool knows of the metadata quorum.
type quorum struct {
	*kmsg.DescribeQuorumResponseTopicPartition
	endpoints map[int32][]string
}

// quorum describes the metadata quorum.
func (r *run) quorum() (q quorum, err error) {
	if err := r.seeds(); err != nil {
		return q, err
	}
	resp, err := client.Checked(ask[*kmsg.DescribeQuorumResponse](r, client.QuorumRequest()))
	if err != nil {
		return q, plainf("%s", caused(err))
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return q, plainf("the response has no metadata partition")
	}
	q = quorum{&resp.Topics[0].Partitions[0], map[int32][]string{}}
	if err := kerr.ErrorForCode(q.ErrorCode); err != nil {
		return q, plainf("%s", caused(err))
	}
	for _, n := range resp.Nodes {
		for _, l := range n.Listeners {
			q.endpoints[n.NodeID] = append(q.endpoints[n.NodeID], fmt.Sprintf("%s://%s:%d", l.Name, l.Host, l.Port))
		}
	}
	return q, nil
}

// replica is a voter or an observer.
type replica = kmsg.DescribeQuorumResponseTopicPartitionReplicaState

// leader returns the leader's state. Without a leader, it is the zero value.
func (q quorum) leader() (l replica) {
	for _, v := range q.CurrentVoters {
		if v.ReplicaID == q.LeaderID {
			l = v
		}
	}
	return l
}

// describeStatus prints a summary of the quorum.
func (r *run) describeStatus() error {
	q, err := r.quorum()
	if err != nil {
		return err
	}
	cluster, err := ask[*kmsg.DescribeClusterResponse](r, r.describeCluster())
	if err != nil {
		return plainf("%s", caused(err))
	}
	leader := q.leader()
	last := leader
	for i, v := range q.CurrentVoters {
		if i == 0 || v.LogEndOffset < last.LogEndOffset {
			last = v
		}
	}
	late := leader.LastCaughtUpTimestamp - last.LastCaughtUpTimestamp
	if min(leader.LastCaughtUpTimestamp, last.LastCaughtUpTimestamp) < 0 {
		late = -1
	}
	r.printf("ClusterId:              %s\nLeaderId:               %d\nLeaderEpoch:            %d\nHighWatermark:          %d\n", cluster.ClusterID, q.LeaderID, q.LeaderEpoch, q.HighWatermark)
	r.printf("MaxFollowerLag:         %d\nMaxFollowerLagTimeMs:   %d\n", leader.LogEndOffset-last.LogEndOffset, late)
	r.printf("CurrentVoters:          %s\nCurrentObservers:       %s\n", q.list(q.CurrentVoters), q.list(q.Observers))
	return nil
}

// describeCluster returns the request for the cluster's id and its brokers or controllers.
func (r *run) describeCluster() *kmsg.DescribeClusterRequest {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.EndpointType = 1
	if r.has("bootstrap-controller") {
		req.EndpointType = 2
	}
	return req
}

// list returns replicas in JSON.
func (q quorum) list(replicas []replica) string {
	var all []string
	for _, v := range replicas {
		s := fmt.Sprintf(`{"id": %d`, v.ReplicaID)
		if v.ReplicaDirectoryID != [16]byte{} {
			s += fmt.Sprintf(`, "directoryId": "%s"`, directory(v.ReplicaDirectoryID))
		}
		if e := q.endpoints[v.ReplicaID]; len(e) > 0 {
			s += fmt.Sprintf(`, "endpoints": ["%s"]`, strings.Join(e, `", "`))
		}
		all = append(all, s+"}")
	}
	return "[" + strings.Join(all, ", ") + "]"
}

// directory returns the id of a directory as Kafka writes it.
func directory(id [16]byte) string { return base64.RawURLEncoding.EncodeToString(id[:]) }

// parseDirectory parses the id of a directory.
func parseDirectory(s string) (id [16]byte, err error) {
	b, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(s, "="))
	if err == nil && len(b) != len(id) {
		err = fmt.Errorf("%s is not an id of 16 bytes", s)
	}
	copy(id[:], b)
	return id, err
}

// describeReplication prints a row for each voter and observer.
func (r *run) describeReplication() error {
	q, err := r.quorum()
	if err != nil {
		return err
	}
	now := r.app.Time().UnixMilli()
	at := func(ms int64) string {
		if ms < 0 || !r.has("human-readable") {
			return fmt.Sprint(ms)
		}
		return fmt.Sprintf("%d ms ago", max(0, now-ms))
	}
	rows := [][]string{{"NodeId", "DirectoryId", "LogEndOffset", "Lag", "LastFetchTimestamp", "LastCaughtUpTimestamp", "Status"}}
	leader := q.leader()
	add := func(v replica, status string) {
		rows = append(rows, []string{fmt.Sprint(v.ReplicaID), directory(v.ReplicaDirectoryID), fmt.Sprint(v.LogEndOffset), fmt.Sprint(leader.LogEndOffset - v.LogEndOffset), at(v.LastFetchTimestamp), at(v.LastCaughtUpTimestamp), status})
	}
	add(leader, "Leader")
	for _, v := range q.CurrentVoters {
		if v.ReplicaID != q.LeaderID {
			add(v, "Follower")
		}
	}
	for _, v := range q.Observers {
		add(v, "Observer")
	}
	r.printf("%s", padded(rows))
	return nil
}

// removeController removes a voter from the quorum.
func (r *run) removeController() error {
	for _, o := range []struct{ name, short string }{{"controller-directory-id", "d"}, {"controller-id", "i"}} {
		if !r.has(o.name) {
			return r.badLine("argument --%s/-%s is required", o.name, o.short)
		}
	}
	id, err := strconv.ParseInt(r.text("controller-id"), 10, 32)
	if err != nil {
		return r.badLine("argument --controller-id/-i: could not convert '%s' to Integer (For input string: \"%[1]s\")", r.text("controller-id"))
	}
	if id < 0 {
		return plainf("Invalid negative --controller-id: %d", id)
	}
	dir, err := parseDirectory(r.text("controller-directory-id"))
	if err != nil {
		return plainf("Failed to parse --controller-directory-id: %s", err)
	}
	if r.has("dry-run") {
		r.printf("DRY RUN of removing  KRaft controller %d with directory id %s\n", id, directory(dir))
		return nil
	}
	if err := r.seeds(); err != nil {
		return err
	}
	req := kmsg.NewPtrRemoveRaftVoterRequest()
	req.VoterID, req.VoterDirectoryID = int32(id), dir
	if _, err := client.Checked(ask[*kmsg.RemoveRaftVoterResponse](r, req)); err != nil {
		return plainf("%s", caused(err))
	}
	r.printf("Removed  KRaft controller %d with directory id %s\n", id, directory(dir))
	return nil
}

// newController is the controller that add-controller adds, as its configuration and its metadata directory describe it.
type newController struct {
	id        int32
	dir       [16]byte
	cluster   string
	listeners []kmsg.AddRaftVoterRequestListener
}

// addController adds a voter to the quorum.
func (r *run) addController() error {
	if !r.has("command-config") {
		return plainf("You must supply the configuration file of the controller you are adding when using add-controller.")
	}
	props, err := r.clientProperties(nil)
	if err != nil {
		return err
	}
	c, err := readController(props)
	if err != nil {
		return err
	}
	var endpoints []string
	for _, l := range c.listeners {
		endpoints = append(endpoints, fmt.Sprintf("%s://%s:%d", l.Name, l.Host, l.Port))
	}
	what := fmt.Sprintf("controller %d with directory id %s and endpoints: %s", c.id, directory(c.dir), strings.Join(endpoints, ", "))
	if r.has("dry-run") {
		r.printf("DRY RUN of adding %s\n", what)
		return nil
	}
	if err := r.seeds(); err != nil {
		return err
	}
	req := kmsg.NewPtrAddRaftVoterRequest()
	req.TimeoutMillis = int32(r.app.Timeout().Milliseconds())
	req.VoterID, req.VoterDirectoryID, req.Listeners = c.id, c.dir, c.listeners
	if c.cluster != "" {
		req.ClusterID = &c.cluster
	}
	if _, err := client.Checked(ask[*kmsg.AddRaftVoterResponse](r, req)); err != nil {
		return plainf("%s", caused(err))
	}
	r.printf("Added %s\n", what)
	return nil
}

// readController reads a controller's id, listeners and metadata directory from its properties and meta.properties.
func readController(props map[string]string) (c newController, err error) {
	id, err := strconv.ParseInt(props["node.id"], 10, 32)
	if err != nil || id < 0 {
		return c, plainf("node.id not found in configuration file. Is this a valid controller configuration file?")
	}
	c.id = int32(id)
	if roles := props["process.roles"]; roles != "" && !strings.Contains(roles, "controller") {
		return c, plainf("process.roles did not contain 'controller' in configuration file. Is this a valid controller configuration file?")
	}
	dir, _, _ := strings.Cut(cmp.Or(props["metadata.log.dir"], props["log.dirs"], props["log.dir"]), ",")
	meta, err := properties.ReadFile(filepath.Join(dir, "meta.properties"))
	if errors.As(err, new(*fs.PathError)) {
		return c, plainf("Unable to read meta.properties from %s", dir)
	}
	if err != nil {
		return c, plainf("%s", err)
	}
	for _, p := range meta.Entries {
		switch p.Key {
		case "directory.id":
			if c.dir, err = parseDirectory(p.Value); err != nil {
				return c, plainf("Unable to read directory.id from %s: %s", dir, err)
			}
		case "cluster.id":
			c.cluster = p.Value
		}
	}
	names := strings.Split(cmp.Or(props["controller.listener.names"], props["inter.broker.listener.name"], "PLAINTEXT"), ",")
	for _, name := range names {
		for _, l := range strings.Split(props["advertised.listeners"]+","+props["listeners"], ",") {
			scheme, addr, ok := strings.Cut(strings.TrimSpace(l), "://")
			colon := strings.LastIndexByte(addr, ':')
			if !ok || !strings.EqualFold(scheme, strings.TrimSpace(name)) || colon < 0 {
				continue
			}
			port, err := strconv.ParseUint(addr[colon+1:], 10, 16)
			if err != nil {
				return c, plainf("%s is not a listener", l)
			}
			e := kmsg.NewAddRaftVoterRequestListener()
			e.Name, e.Host, e.Port = strings.ToUpper(scheme), cmp.Or(strings.Trim(addr[:colon], "[]"), "localhost"), uint16(port)
			c.listeners = append(c.listeners, e)
			break
		}
	}
	if len(c.listeners) == 0 {
		return c, plainf("No controller listeners found in the configuration file")
	}
	return c, nil
}
