package cluster

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
)

// quorum is the metadata quorum as its leader describes it. The zero value means that it is unknown.
type quorum struct {
	known  bool
	lost   bool  // no leader answers, so the rest is unknown
	leader int32 // -1 if there is none
	voters []voter
	epoch  int32 // of the leader
	// replaced are the voters whose nodes follow the metadata log with a new disk, and do not vote again yet.
	replaced []int32
	addrs    map[int32]string // of the controllers, where they are known
}

// voter is a node that votes in the quorum.
type voter struct {
	id   int32
	dir  [16]byte // the id of its directory; zero for clusters with static voters
	end  int64    // of its metadata log
	seen time.Time
}

// silence is how long a voter may be silent before it counts as down, and silenceFenced the same for one whose broker is down.
// Voters fetch at least every half second.
const silence, silenceFenced = 5 * time.Second, time.Second

// askQuorum describes the metadata quorum. Kafka can do so since version 3.3. fenced are the brokers that are down.
func askQuorum(ctx context.Context, cl *client.Client, fenced ...int32) (quorum, error) {
	return settled(fenced, func() (quorum, error) { return askOnce(ctx, cl) })
}

// settled asks until the leader has heard every voter, or should have. One that has just been elected or added has heard nobody
// yet, which looks as if the others were down. A voter whose broker has just been fenced may be down too: it has to fetch once
// more, or to be silent for long enough.
func settled(fenced []int32, ask func() (quorum, error)) (quorum, error) {
	var first quorum
	for began := time.Now(); ; time.Sleep(silenceFenced / 10) {
		q, err := ask()
		if first.voters == nil {
			first = q
		}
		silent, waited := q.silent(fenced), time.Since(began)
		if err != nil || !slices.ContainsFunc(q.voters, func(v voter) bool {
			was, _ := first.voter(v.id)
			return v.seen.Before(time.UnixMilli(0)) && waited < silenceFenced ||
				slices.Contains(fenced, v.id) && v.id != q.leader && v.seen.Equal(was.seen) && !slices.Contains(silent, v.id) && waited < 2*silenceFenced
		}) {
			return q, err
		}
	}
}

func askOnce(ctx context.Context, cl *client.Client) (q quorum, err error) {
	req := kmsg.NewPtrDescribeQuorumRequest()
	t := kmsg.NewDescribeQuorumRequestTopic()
	t.Topic = "__cluster_metadata"
	t.Partitions = append(t.Partitions, kmsg.NewDescribeQuorumRequestTopicPartition())
	req.Topics = append(req.Topics, t)
	resp, err := req.RequestWith(ctx, cl)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return q, err
	}
	return quorumOf(resp)
}

func quorumOf(resp *kmsg.DescribeQuorumResponse) (q quorum, err error) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return q, err
			}
			q.known, q.leader, q.epoch = true, p.LeaderID, p.LeaderEpoch
			for _, v := range p.CurrentVoters {
				q.voters = append(q.voters, voter{v.ReplicaID, v.ReplicaDirectoryID, v.LogEndOffset, time.UnixMilli(v.LastFetchTimestamp)})
			}
			for _, o := range p.Observers {
				// A disk that was replaced earlier stays in the list for a while, but has fallen silent.
				if v, ok := q.voter(o.ReplicaID); ok && v.dir != o.ReplicaDirectoryID && o.LastFetchTimestamp >= v.seen.UnixMilli() {
					q.replaced = append(q.replaced, o.ReplicaID)
				}
			}
		}
	}
	q.addrs = map[int32]string{}
	for _, n := range resp.Nodes {
		if len(n.Listeners) > 0 {
			q.addrs[n.NodeID] = net.JoinHostPort(n.Listeners[0].Host, strconv.Itoa(int(n.Listeners[0].Port)))
		}
	}
	return q, nil
}

// silent returns the voters other than the leader that have not fetched for a while. fenced are the brokers that are down. The
// latest fetch of any voter stands for the present, as the leader's clock is not known.
func (q quorum) silent(fenced []int32) (ids []int32) {
	var now time.Time
	for _, v := range q.voters {
		if v.seen.After(now) {
			now = v.seen
		}
	}
	for _, v := range q.voters {
		limit := silence
		if slices.Contains(fenced, v.id) {
			limit = silenceFenced
		}
		if v.id != q.leader && now.Sub(v.seen) > limit {
			ids = append(ids, v.id)
		}
	}
	return ids
}

// What is wrong with a quorum that has lost its majority, and what to do.
const (
	withoutMajority = "no majority of the voters answers, so nothing in the cluster can change"
	startVoters     = "start the missing controllers; only if most of them are lost for good, klamm cluster recover"
)

// check returns the check of the quorum. fenced are the brokers that are down.
func (q quorum) check(fenced []int32) check {
	const name = "quorum"
	if q.lost {
		return check{name, statusBad, withoutMajority, startVoters}
	}
	if !q.known {
		return check{name, statusUnknown, "the brokers do not report it", ""}
	}
	silent, n := q.silent(fenced), len(q.voters)
	may := (n-1)/2 - len(silent)
	switch {
	case q.leader < 0 || may < 0:
		return check{name, statusBad, withoutMajority, startVoters}
	case len(q.replaced) > 0:
		return check{name, statusBad, fmt.Sprintf("node %d has a new disk and does not vote again yet", q.replaced[0]),
			"klamm cluster health --wait, before you stop another node"}
	case len(silent) > 0 && may == 0:
		return check{name, statusBad, fmt.Sprintf("%s of %d silent: %s; if another one fails, nothing in the cluster can change", humanize.Count(len(silent), "voter"), n, humanize.IDs(silent)), fmt.Sprintf("start node %d again", silent[0])}
	case len(silent) > 0:
		return check{name, statusBad, fmt.Sprintf("%s of %d silent: %s", humanize.Count(len(silent), "voter"), n, humanize.IDs(silent)), fmt.Sprintf("start node %d again", silent[0])}
	case n == 1:
		return check{name, statusWarning, fmt.Sprintf("1 voter: while node %d is down, nothing in the cluster can change", q.voters[0].id), "klamm node add, until three nodes vote"}
	case n%2 == 0:
		return check{name, statusWarning, fmt.Sprintf("%d voters survive no more failures than %d would", n, n-1), "klamm node add, for another voter"}
	}
	return check{name, statusOK, fmt.Sprintf("%s, of which %d may fail", humanize.Count(n, "voter"), may), ""}
}

// startAdvice says how to bring back a node that is down.
func (q quorum) startAdvice(id int32) string {
	v := client.Voters{Epoch: q.epoch}
	for _, voter := range q.voters {
		v.IDs = append(v.IDs, voter.id)
	}
	return v.StartAdvice(id, fmt.Sprintf("start node %d again", id))
}

// voter returns a voter by id.
func (q quorum) voter(id int32) (voter, bool) {
	i := slices.IndexFunc(q.voters, func(v voter) bool { return v.id == id })
	if i < 0 {
		return voter{}, false
	}
	return q.voters[i], true
}
