package health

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

// Quorum is the metadata quorum as its leader describes it. The zero value means that it is unknown.
type Quorum struct {
	known  bool
	lost   bool  // no leader answers, so the rest is unknown
	leader int32 // -1 if there is none
	Voters []Voter
	epoch  int32 // of the leader
	// replaced are the voters whose nodes follow the metadata log with a new disk, and do not vote again yet.
	replaced []int32
	Addrs    map[int32]string // of the controllers, where they are known
	refusal  error            // why the user may not describe it, or nil
}

// Voter is a node that votes in the quorum.
type Voter struct {
	ID   int32
	Dir  [16]byte // the id of its directory; zero for clusters with static voters
	end  int64    // of its metadata log
	seen time.Time
}

// silence is how long a voter may be silent before it counts as down, and silenceFenced the same for one whose broker is down.
// Voters fetch at least every half second.
const silence, silenceFenced = 5 * time.Second, time.Second

// AskQuorum describes the metadata quorum. Kafka can do so since version 3.3. fenced are the brokers that are down.
func AskQuorum(ctx context.Context, cl *client.Client, fenced ...int32) (Quorum, error) {
	return settled(ctx, fenced, func() (Quorum, error) { return AskQuorumOnce(ctx, cl) })
}

// settled asks until the leader has heard every voter, or should have. One that has just been elected or added has heard nobody
// yet, which looks as if the others were down. A voter whose broker has just been fenced may be down too: it has to fetch once
// more, or to be silent for long enough.
func settled(ctx context.Context, fenced []int32, ask func() (Quorum, error)) (Quorum, error) {
	var first Quorum
	for began := time.Now(); ; {
		q, err := ask()
		if first.Voters == nil {
			first = q
		}
		silent, waited := q.silent(fenced), time.Since(began)
		undecided := func(v Voter) bool {
			was, _ := first.Voter(v.ID)
			neverHeard := v.seen.Before(time.UnixMilli(0))
			justFenced := slices.Contains(fenced, v.ID) && v.ID != q.leader && !slices.Contains(silent, v.ID)
			return neverHeard && waited < silenceFenced || justFenced && v.seen.Equal(was.seen) && waited < 2*silenceFenced
		}
		if err != nil || !slices.ContainsFunc(q.Voters, undecided) {
			return q, err
		}
		if !client.Sleep(ctx, silenceFenced/10) {
			return q, ctx.Err()
		}
	}
}

// AskQuorumOnce is like AskQuorum, but does not wait for voters that the leader has not heard yet.
func AskQuorumOnce(ctx context.Context, cl *client.Client) (q Quorum, err error) {
	resp, err := client.Checked(client.QuorumRequest().RequestWith(ctx, cl))
	if err != nil {
		return q, err
	}
	return quorumOf(resp)
}

func quorumOf(resp *kmsg.DescribeQuorumResponse) (q Quorum, err error) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			q.epoch = p.LeaderEpoch
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return q, err
			}
			q.known, q.leader = true, p.LeaderID
			for _, v := range p.CurrentVoters {
				q.Voters = append(q.Voters, Voter{v.ReplicaID, v.ReplicaDirectoryID, v.LogEndOffset, time.UnixMilli(v.LastFetchTimestamp)})
			}
			for _, o := range p.Observers {
				// A disk that was replaced earlier stays in the list for a while, but has fallen silent.
				if v, ok := q.Voter(o.ReplicaID); ok && v.Dir != o.ReplicaDirectoryID && o.LastFetchTimestamp >= v.seen.UnixMilli() {
					q.replaced = append(q.replaced, o.ReplicaID)
				}
			}
		}
	}
	q.Addrs = map[int32]string{}
	for _, n := range resp.Nodes {
		if len(n.Listeners) > 0 {
			q.Addrs[n.NodeID] = net.JoinHostPort(n.Listeners[0].Host, strconv.Itoa(int(n.Listeners[0].Port)))
		}
	}
	return q, nil
}

// silent returns the voters other than the leader that have not fetched for a while. fenced are the brokers that are down. The
// latest fetch of any voter stands for the present, as the leader's clock is not known.
func (q Quorum) silent(fenced []int32) (ids []int32) {
	var now time.Time
	for _, v := range q.Voters {
		if v.seen.After(now) {
			now = v.seen
		}
	}
	for _, v := range q.Voters {
		limit := silence
		if slices.Contains(fenced, v.ID) {
			limit = silenceFenced
		}
		if v.ID != q.leader && now.Sub(v.seen) > limit {
			ids = append(ids, v.ID)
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
func (q Quorum) check(fenced []int32) Result {
	const name = MetadataQuorum
	if q.lost {
		return Result{name, statusBad, withoutMajority, startVoters}
	}
	if q.refusal != nil {
		return Unknown(name, "the brokers do not report it", q.refusal)
	}
	if !q.known {
		return Result{name, statusUnknown, "the brokers do not report it", ""}
	}
	silent, n := q.silent(fenced), len(q.Voters)
	may := (n-1)/2 - len(silent)
	switch {
	case q.leader < 0 || may < 0:
		return Result{name, statusBad, withoutMajority, startVoters}
	case len(q.replaced) > 0:
		return Result{name, statusBad, fmt.Sprintf("node %d has a new disk and does not vote again yet", q.replaced[0]),
			"klamm cluster health --wait, before you stop another node"}
	case len(silent) > 0:
		detail := fmt.Sprintf("%s silent: %s", humanize.Are(len(silent), n, "voter"), humanize.Numbered("node", silent))
		if may == 0 {
			detail += "; if another one fails, nothing in the cluster can change"
		}
		return Result{name, statusBad, detail, fmt.Sprintf("start node %d again", silent[0])}
	case n == 1:
		return Result{name, StatusWarning,
			fmt.Sprintf("node %d is the only voter; while it is down, nothing in the cluster can change",
				q.Voters[0].ID), "klamm node add, until three nodes vote"}
	case n%2 == 0:
		return Result{name, StatusWarning, fmt.Sprintf("%d voters survive no more failures than %d would", n, n-1), "klamm node add, for another voter"}
	}
	return Result{name, statusOK, fmt.Sprintf("%s, of which %d may fail", humanize.Count(n, "voter"), may), ""}
}

// recoveryEpochs is how much klamm cluster recover adds to the epoch of the metadata quorum.
const recoveryEpochs = 1000

// StartAdvice returns plain, which says to start a node, with a warning if klamm cluster recover may have left the node out. Such
// nodes go on as the old cluster if they start as they are. The only trace of a recovery is a high epoch, which a cluster can
// also reach by itself.
func (q Quorum) StartAdvice(id int32, plain string) string {
	if _, votes := q.Voter(id); votes || q.epoch <= recoveryEpochs {
		return plain
	}
	return fmt.Sprintf("if klamm cluster recover has left out controller %d, first delete its __cluster_metadata-0 and add a voter's address "+
		"to its controller.quorum.bootstrap.servers, or it revives the old cluster; then %s", id, plain)
}

// Voter returns a voter by id.
func (q Quorum) Voter(id int32) (Voter, bool) {
	i := slices.IndexFunc(q.Voters, func(v Voter) bool { return v.ID == id })
	if i < 0 {
		return Voter{}, false
	}
	return q.Voters[i], true
}
