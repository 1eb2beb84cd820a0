package health

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/balancer"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reassign"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/protocol/slowdisk"
)

// BrokerTimeout limits requests to every broker, so that one that does not answer does not delay the others.
const BrokerTimeout = 5 * time.Second

// Member is a broker of the cluster.
type Member struct {
	ID     int32
	Host   string
	Port   int32
	Rack   string
	Fenced bool // registered, but not serving clients
	// Silent says that it does not answer, and that there is no controller to fence it.
	Silent bool
}

// Addr returns the address that clients use.
func (m Member) Addr() string {
	if m.Host == "" {
		return "-"
	}
	return fmt.Sprintf("%s:%d", m.Host, m.Port)
}

// Cluster is a cluster as its brokers describe it.
type Cluster struct {
	ID         string
	Controller int32 // -1 if there is none
	Members    []Member
	Topics     kadm.TopicDetails
	quorum     Quorum
	moves      kadm.ListPartitionReassignmentsResponses // only AskMoves sets it

	// Only Check sets these.
	balancer    *balancer.Status  // nil if there is none
	laterTopics kadm.TopicDetails // as of after the balancer's status; usually nil
	slowDisks   slowdisk.List     // those that are set aside
	queues      map[string]bool   // the topics that are job queues
	balancerErr error             // why the balancer's status is unknown
	slowDiskErr error             // why slowDisks is unknown
	withoutDirs unanswered        // the brokers whose log directories are unknown
}

// Describe asks the cluster for its brokers, and with topics for its topics too.
func Describe(ctx context.Context, cl *client.Client, topics bool) (*Cluster, error) {
	ask := cl.Admin.BrokerMetadata
	if topics {
		ask = func(ctx context.Context) (kadm.Metadata, error) { return cl.Admin.Metadata(ctx) }
	}
	meta, err := client.Persist(ctx, cl, func() (kadm.Metadata, error) { return ask(ctx) })
	if err != nil {
		return nil, failure.Wrap(err, "could not describe the cluster")
	}
	s := &Cluster{ID: meta.Cluster, Controller: meta.Controller, Topics: meta.Topics}
	for _, b := range meta.Brokers {
		s.Members = append(s.Members, Member{ID: b.NodeID, Host: b.Host, Port: b.Port, Rack: client.Deref(b.Rack)})
	}
	s.addFenced(ctx, cl)
	s.findController(ctx, cl)
	if s.Controller < 0 {
		s.markSilent(ctx, cl, meta.Brokers)
	}
	return s, nil
}

// markSilent corrects the metadata, which cannot change without a controller: a broker that does not answer leads nothing.
func (s *Cluster) markSilent(ctx context.Context, cl *client.Client, listed kadm.BrokerDetails) {
	_, silent := cl.Probe(ctx, listed)
	for i, m := range s.Members {
		s.Members[i].Silent = !m.Fenced && slices.Contains(silent, m.ID)
	}

	client.DropLeaders(silent, s.Topics.Sorted()...)
}

// addFenced adds the fenced brokers, which metadata leaves out. Kafka reports them since version 4.0.
func (s *Cluster) addFenced(ctx context.Context, cl *client.Client) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeFencedBrokers = true
	resp, err := client.Persist(ctx, cl, func() (*kmsg.DescribeClusterResponse, error) { return req.RequestWith(ctx, cl) })
	if err != nil || resp.ErrorCode != 0 {
		return
	}
	for _, b := range resp.Brokers {
		if i := slices.IndexFunc(s.Members, func(m Member) bool { return m.ID == b.NodeID }); i >= 0 {
			s.Members[i].Fenced = b.IsFenced
			continue
		}
		s.Members = append(s.Members, Member{
			ID: b.NodeID, Host: b.Host, Port: b.Port, Rack: client.Deref(b.Rack), Fenced: b.IsFenced,
		})
	}
	slices.SortStableFunc(s.Members, func(x, y Member) int { return int(x.ID) - int(y.ID) })
}

// findController asks the quorum for its leader, because metadata can name any broker as controller. If the brokers do not
// support the request, the controller stays as it is.
func (s *Cluster) findController(ctx context.Context, cl *client.Client) {
	ctx, cancel := context.WithTimeout(ctx, BrokerTimeout)
	defer cancel()
	switch q, err := AskQuorum(ctx, cl, s.Fenced()...); {
	case err == nil:
		s.quorum, s.Controller = q, q.leader
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		s.quorum.refusal = err
	case errors.Is(err, kerr.UnsupportedVersion):
	case strings.Contains(err.Error(), "too old"): // the client library has no name for this error
	default: // the brokers answer, but no controller does
		s.quorum, s.Controller = Quorum{lost: true}, -1
	}
}

// AskMoves finds the replicas that moves are adding, so that Lagging leaves them out. If the controller does not tell, they count
// as out of sync.
func (s *Cluster) AskMoves(ctx context.Context, cl *client.Client) {
	if s.Controller < 0 || s.quorum.refusal != nil || !slices.ContainsFunc(s.Topics.Sorted(), s.hasUnderReplicated) {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, BrokerTimeout)
	defer cancel()
	s.moves, _ = reassign.Ongoing(ctx, cl, nil)
}

// Lagging returns the replicas of a partition that are out of sync, without those that a move is known to be adding.
func (s *Cluster) Lagging(p kadm.PartitionDetail) []int32 {
	if len(p.ISR) >= len(p.Replicas) {
		return nil
	}

	adding := s.moves[p.Topic][p.Partition].AddingReplicas
	return slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool {
		return slices.Contains(p.ISR, id) || slices.Contains(adding, id)
	})
}

// Active returns the ids of the brokers that serve clients.
func (s *Cluster) Active() (ids []int32) {
	for _, m := range s.Members {
		if !m.Fenced {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// Answering is like Active, without the brokers that are known to be silent.
func (s *Cluster) Answering() []int32 {
	down := s.Down()
	return slices.DeleteFunc(s.Active(), func(id int32) bool { return slices.Contains(down, id) })
}

// Down returns the ids of the brokers that are fenced or silent.
func (s *Cluster) Down() (ids []int32) {
	for _, m := range s.Members {
		if m.Fenced || m.Silent {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// Fenced returns the ids of the brokers that the controller has fenced.
func (s *Cluster) Fenced() (ids []int32) {
	for _, m := range s.Members {
		if m.Fenced {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// LogDirs asks the brokers for their log directories. It leaves out brokers that do not answer.
func LogDirs(ctx context.Context, cl *client.Client) kadm.DescribedAllLogDirs {
	ctx, cancel := context.WithTimeout(ctx, BrokerTimeout)
	defer cancel()
	return cl.LogDirs(ctx, nil)
}

// Version is the version of a broker.
type Version struct {
	Software string // Klamm or Kafka 4.4, for example; empty if the broker did not answer
	metadata string // 4.4-IV2, for example; empty if unknown
	Err      error  // why it did not answer
}

// klammKey is a broker configuration key that only Klamm has.
const klammKey = "log.flush.before.ack"

// Versions asks every broker for its version.
func Versions(ctx context.Context, cl *client.Client, ids []int32) map[int32]Version {
	ctx, cancel := context.WithTimeout(ctx, BrokerTimeout)
	defer cancel()
	answers, err := cl.Admin.ApiVersions(ctx)
	configs := settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeBroker, Names: humanize.IDTexts(ids), Keys: []string{klammKey}})
	got := make(map[int32]Version, len(ids))
	for _, id := range ids {
		v := Version{Err: err}
		answer, ok := answers[id]
		switch {
		case err != nil:
		case !ok:
			v.Err = errors.New("it is missing from the metadata")
		case answer.Err != nil:
			v.Err = answer.Err
		default:
			if guess := answer.VersionGuess(); guess != "" {
				v.Software = "Kafka " + strings.ReplaceAll(guess, "v", "")
			}
			of := configs[strconv.Itoa(int(id))]
			if _, klamm := of.Row(klammKey); klamm {
				v.Software = "Klamm"
			} else if errors.Is(of.Err, kerr.ClusterAuthorizationFailed) && v.Software != "" {
				v.Software = "compatible with " + v.Software // only its configuration tells Klamm from Kafka
			}
			v.metadata = metadataVersion(answer.Raw())
		}
		got[id] = v
	}
	return got
}

// metadataVersion returns the feature level of the cluster's metadata.
func metadataVersion(raw *kmsg.ApiVersionsResponse) string {
	for _, f := range raw.FinalizedFeatures {
		if f.Name != "metadata.version" {
			continue
		}
		if name, _, ok := strings.Cut(kversion.FeatureLevelDescription(f.Name, f.MaxVersionLevel), ":"); ok {
			return name
		}
		return "level " + strconv.Itoa(int(f.MaxVersionLevel))
	}
	return ""
}

// some returns the names of a few partitions.
func some(list []kadm.PartitionDetail) string {
	const most = 3
	var words []string
	for _, p := range list[:min(len(list), most)] {
		words = append(words, fmt.Sprintf("%s/%d", p.Topic, p.Partition))
	}
	text := strings.Join(words, ", ")
	if more := len(list) - most; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// ErrorText returns an error in one line.
func ErrorText(err error) string {
	var k *kerr.Error
	if errors.As(err, &k) {
		return k.Message
	}
	if errors.Is(err, syscall.ECONNREFUSED) {
		return "connection refused"
	}
	if _, isClosed := errors.AsType[*kgo.ErrFirstReadEOF](err); isClosed || errors.Is(err, io.EOF) {
		return "the connection was closed" // the security settings are right, because another broker has answered
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return "no answer in " + humanize.Duration(BrokerTimeout)
	}
	if f := failure.From(err); f.Why != "" {
		return f.Why
	}
	return err.Error()
}

// Node is a broker in a list.
type Node struct {
	ID         int32  `json:"node_id"`
	Host       string `json:"host"`
	Port       int32  `json:"port"`
	Rack       string `json:"rack"` // empty if there is none
	Controller bool   `json:"controller"`
	Fenced     bool   `json:"fenced"`
	Leads      int    `json:"partitions_led"`
	Replicas   int    `json:"replicas"`
	OutOfSync  int    `json:"replicas_out_of_sync"`
	Bytes      *int64 `json:"bytes"` // null if unknown
	// Silent is as in Member.
	Silent bool `json:"silent,omitempty"`
}

// Nodes returns the brokers, with the partitions and bytes on each.
func (s *Cluster) Nodes(dirs kadm.DescribedAllLogDirs) []Node {
	rows := make([]Node, len(s.Members))
	at := map[int32]*Node{}
	for i, m := range s.Members {
		rows[i] = Node{ID: m.ID, Host: m.Host, Port: m.Port, Rack: m.Rack, Controller: m.ID == s.Controller, Fenced: m.Fenced}
		rows[i].Silent = m.Silent
		at[m.ID] = &rows[i]
		if on, told := dirs[m.ID]; told {
			n := on.Size()
			rows[i].Bytes = &n
		}
	}
	s.Topics.EachPartition(func(p kadm.PartitionDetail) {
		if r := at[p.Leader]; r != nil {
			r.Leads++
		}
		for _, id := range p.Replicas {
			if r := at[id]; r != nil {
				r.Replicas++
			}
		}
		for _, id := range s.Lagging(p) {
			if r := at[id]; r != nil {
				r.OutOfSync++
			}
		}
	})
	return rows
}

// CommonVersion returns the version of the brokers. If they differ, it lists each version with the ids of its brokers.
func CommonVersion(all map[int32]Version) (software, metadata string) {
	by := map[string][]int32{}
	for id, v := range all {
		if v.Software != "" {
			by[v.Software] = append(by[v.Software], id)
		}
		metadata = max(metadata, v.metadata)
	}
	var words []string
	for name, ids := range by {
		if len(by) == 1 {
			return name, metadata
		}
		slices.Sort(ids)
		words = append(words, fmt.Sprintf("%s (%s)", name, humanize.IDs(ids)))
	}
	slices.Sort(words)
	return strings.Join(words, ", "), metadata
}

// API is a request type that a broker or this client supports.
type API struct {
	NodeID    int32  `json:"node_id"`
	Key       int16  `json:"key"`
	Name      string `json:"name"`
	Min       int16  `json:"min_version"` // -1 if the broker does not support it
	Max       int16  `json:"max_version"` // -1 if the broker does not support it
	ClientMax int16  `json:"client_max_version"`
	Used      int16  `json:"used_version"` // the newest that both support; -1 if there is none
}

// APIs returns the request types that clients send and that the broker or this client supports, sorted by key.
func APIs(node int32, res *kmsg.ApiVersionsResponse) []API {
	var rows []API
	seen := map[int16]bool{}
	for _, k := range res.ApiKeys {
		r := API{NodeID: node, Key: k.ApiKey, Name: apiName(k.ApiKey), Min: k.MinVersion, Max: k.MaxVersion, ClientMax: clientMax(k.ApiKey), Used: -1}
		if used := min(r.Max, r.ClientMax); used >= r.Min {
			r.Used = used
		}
		seen[k.ApiKey] = true
		rows = append(rows, r)
	}
	for key := int16(0); key <= kmsg.MaxKey; key++ {
		if highest := clientMax(key); highest >= 0 && !seen[key] && clientUses(key) {
			rows = append(rows, API{NodeID: node, Key: key, Name: apiName(key), Min: -1, Max: -1, ClientMax: highest, Used: -1})
		}
	}
	slices.SortStableFunc(rows, func(x, y API) int { return int(x.Key) - int(y.Key) })
	return rows
}

// apiName returns the name of an API, or its number if this client does not know it.
func apiName(key int16) string {
	if n := kmsg.NameForKey(key); n != "" && n != "Unknown" {
		return n
	}
	return fmt.Sprintf("API %d", key)
}

// clientVersions has the versions that this client supports. kmsg.RequestForKey would link the codecs of all requests.
var clientVersions = sync.OnceValue(kversion.Stable)

// clientMax returns the newest version that this client supports, or -1.
func clientMax(key int16) int16 {
	if highest, ok := clientVersions().LookupMaxKeyVersion(key); ok {
		return highest
	}
	return -1
}

// clientUses reports whether clients use an API. Brokers use the others among themselves.
func clientUses(key int16) bool {
	switch kmsg.Key(key) {
	case kmsg.LeaderAndISR, kmsg.StopReplica, kmsg.UpdateMetadata, kmsg.ControlledShutdown, kmsg.Vote, kmsg.BeginQuorumEpoch, kmsg.EndQuorumEpoch,
		kmsg.AlterPartition, kmsg.Envelope, kmsg.FetchSnapshot, kmsg.BrokerRegistration, kmsg.BrokerHeartbeat, kmsg.AllocateProducerIDs, kmsg.ControllerRegistration, kmsg.AssignReplicasToDirs, kmsg.UpdateRaftVoter:
		return false
	}
	return true
}
