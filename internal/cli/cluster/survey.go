package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/klamm/klamm/internal/cli/settings"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// patience limits requests to every broker, so that one that does not answer does not delay the others.
const patience = 5 * time.Second

// member is a broker of the cluster.
type member struct {
	ID     int32
	Host   string
	Port   int32
	Rack   string
	Fenced bool // registered, but not serving clients
}

// addr returns the address that clients use.
func (m member) addr() string {
	if m.Host == "" {
		return "-"
	}
	return fmt.Sprintf("%s:%d", m.Host, m.Port)
}

// survey is a cluster as its brokers describe it.
type survey struct {
	id         string
	controller int32 // -1 if there is none
	members    []member
	topics     kadm.TopicDetails
	quorum     quorum
}

// look asks the cluster for its brokers, and with topics for its topics too.
func look(ctx context.Context, cl *client.Client, topics bool) (*survey, error) {
	ask := cl.Admin.BrokerMetadata
	if topics {
		ask = func(ctx context.Context) (kadm.Metadata, error) { return cl.Admin.Metadata(ctx) }
	}
	meta, err := ask(ctx)
	if err != nil {
		return nil, failure.Wrap(err, "could not describe the cluster")
	}
	s := &survey{id: meta.Cluster, controller: meta.Controller, topics: meta.Topics}
	for _, b := range meta.Brokers {
		s.members = append(s.members, member{ID: b.NodeID, Host: b.Host, Port: b.Port, Rack: client.Deref(b.Rack)})
	}
	s.addFenced(ctx, cl)
	s.findController(ctx, cl)
	return s, nil
}

// addFenced adds the fenced brokers, which metadata leaves out. Kafka reports them since version 4.0.
func (s *survey) addFenced(ctx context.Context, cl *client.Client) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeFencedBrokers = true
	resp, err := req.RequestWith(ctx, cl)
	if err != nil || resp.ErrorCode != 0 {
		return
	}
	for _, b := range resp.Brokers {
		if i := slices.IndexFunc(s.members, func(m member) bool { return m.ID == b.NodeID }); i >= 0 {
			s.members[i].Fenced = b.IsFenced
			continue
		}
		s.members = append(s.members, member{b.NodeID, b.Host, b.Port, client.Deref(b.Rack), b.IsFenced})
	}
	client.Sort(s.members, func(x, y member) int { return int(x.ID) - int(y.ID) })
}

// findController asks the quorum for its leader, because metadata can name any broker as controller. If the brokers do not
// support the request, the controller stays as it is.
func (s *survey) findController(ctx context.Context, cl *client.Client) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	switch q, err := askQuorum(ctx, cl, s.fenced()...); {
	case err == nil:
		s.quorum, s.controller = q, q.leader
	case errors.Is(err, kerr.UnsupportedVersion), errors.Is(err, kerr.ClusterAuthorizationFailed), strings.Contains(err.Error(), "too old"): // the client library has no name for this error
	default: // the brokers answer, but no controller does
		s.quorum, s.controller = quorum{lost: true}, -1
	}
}

// active returns the ids of the brokers that serve clients.
func (s *survey) active() (ids []int32) {
	for _, m := range s.members {
		if !m.Fenced {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// fenced returns the ids of the other brokers.
func (s *survey) fenced() (ids []int32) {
	for _, m := range s.members {
		if m.Fenced {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// logDirs asks the brokers for their log directories. It leaves out brokers that do not answer.
func logDirs(ctx context.Context, cl *client.Client) kadm.DescribedAllLogDirs {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	dirs, _ := cl.Admin.DescribeAllLogDirs(ctx, nil)
	return dirs
}

// version is the version of a broker.
type version struct {
	software string // Klamm or Kafka 4.4, for example; empty if the broker did not answer
	metadata string // 4.4-IV2, for example; empty if unknown
	err      error  // why it did not answer
}

// klammKey is a broker configuration key that only Klamm has.
const klammKey = "log.flush.before.ack"

// versions asks every broker for its version.
func versions(ctx context.Context, cl *client.Client, ids []int32) map[int32]version {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	answers, err := cl.Admin.ApiVersions(ctx)
	configs := settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeBroker, Names: humanize.IDTexts(ids), Keys: []string{klammKey}})
	got := make(map[int32]version, len(ids))
	for _, id := range ids {
		v := version{err: err}
		answer, ok := answers[id]
		switch {
		case err != nil:
		case !ok:
			v.err = errors.New("it is missing from the metadata")
		case answer.Err != nil:
			v.err = answer.Err
		default:
			if guess := answer.VersionGuess(); guess != "" {
				v.software = "Kafka " + strings.ReplaceAll(guess, "v", "")
			}
			if _, klamm := configs[strconv.Itoa(int(id))].Row(klammKey); klamm {
				v.software = "Klamm"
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

// partitions returns all partitions in order. A topic whose metadata has an error has none.
func (s *survey) partitions() (list []kadm.PartitionDetail) {
	for _, t := range s.topics.Sorted() {
		list = append(list, t.Partitions.Sorted()...)
	}
	return list
}

// errorText returns an error in one line.
func errorText(err error) string {
	var k *kerr.Error
	if errors.As(err, &k) {
		return k.Message
	}
	if errors.Is(err, syscall.ECONNREFUSED) {
		return "connection refused"
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return "no answer in " + humanize.Duration(patience)
	}
	if f := failure.From(err); f.Why != "" {
		return f.Why
	}
	return err.Error()
}
