package client

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// groupsPerFetch is the greatest number of groups in one request for offsets.
	groupsPerFetch = 200
	// manyGroups is the number of groups from which on it pays to learn the ids of all topics before their offsets.
	manyGroups = 20
)

// Commit is the committed offset of a group in a partition.
type Commit struct {
	Topic       string
	Partition   int32
	LeaderEpoch int32 // of the committed record; -1 if unknown
	Offset      int64
	Metadata    string
}

// Compare orders commits by topic and partition.
func (c Commit) Compare(other Commit) int {
	return cmp.Or(strings.Compare(c.Topic, other.Topic), cmp.Compare(c.Partition, other.Partition))
}

// Committed is what a coordinator has answered about the offsets of one group.
type Committed struct {
	// Commits are sorted, and belong to the caller.
	Commits []Commit
	// Err says why the group's offsets could not be read.
	Err error
	// PartitionErr is the first error of a single partition, which Commits leave out.
	PartitionErr error
}

// Committed yields the offsets of each of some groups, in their order.
//
// It is for callers that ask about all groups of a cluster. kadm's FetchManyOffsets builds a map for each topic of each group,
// which takes about a kilobyte for an offset if topics have few partitions.
func (c *Client) Committed(ctx context.Context, groups []string) iter.Seq2[string, Committed] {
	return func(yield func(string, Committed) bool) {
		// A response names topics by id. The library looks up those that it does not know, but names an id once for each group
		// that has it, which can make a request for a hundred thousand topics. If this fails, it still does that.
		if len(groups) >= manyGroups {
			_, _ = kmsg.NewPtrMetadataRequest().RequestWith(ctx, c)
		}

		for part := range slices.Chunk(groups, groupsPerFetch) {
			answers := c.fetchCommitted(ctx, part)
			for _, group := range part {
				answer, ok := answers[group]
				if !ok {
					answer.Err = kerr.CoordinatorNotAvailable
				}
				if !yield(group, answer) {
					return
				}
			}
		}
	}
}

// fetchCommitted sends one request to each coordinator of some groups.
func (c *Client) fetchCommitted(ctx context.Context, groups []string) map[string]Committed {
	request := kmsg.NewPtrOffsetFetchRequest()
	for _, name := range groups {
		group := kmsg.NewOffsetFetchRequestGroup()
		group.Group = name
		request.Groups = append(request.Groups, group)
	}

	answers := make(map[string]Committed, len(groups))
	for _, shard := range c.RequestSharded(ctx, request) {
		if shard.Err != nil {
			for _, group := range shard.Req.(*kmsg.OffsetFetchRequest).Groups {
				answers[group.Group] = Committed{Err: shard.Err}
			}
			continue
		}

		// The library fills in Groups and the names of topics for every version.
		for _, group := range shard.Resp.(*kmsg.OffsetFetchResponse).Groups {
			answers[group.Group] = committedOf(group)
		}
	}

	return answers
}

func committedOf(group kmsg.OffsetFetchResponseGroup) Committed {
	if err := kerr.ErrorForCode(group.ErrorCode); err != nil {
		return Committed{Err: err}
	}

	partitions := 0
	for _, t := range group.Topics {
		partitions += len(t.Partitions)
	}

	answer := Committed{Commits: make([]Commit, 0, partitions)}
	for _, t := range group.Topics {
		for _, p := range t.Partitions {
			err := kerr.ErrorForCode(p.ErrorCode)
			answer.PartitionErr = cmp.Or(answer.PartitionErr, err)
			if err != nil || p.Offset < 0 {
				continue
			}

			answer.Commits = append(answer.Commits, Commit{
				Topic:       t.Topic,
				Partition:   p.Partition,
				LeaderEpoch: p.LeaderEpoch,
				Offset:      p.Offset,
				Metadata:    Deref(p.Metadata),
			})
		}
	}

	slices.SortFunc(answer.Commits, Commit.Compare)
	return answer
}
