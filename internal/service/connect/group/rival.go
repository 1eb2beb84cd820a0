package group

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
)

// ErrRival says that two groups of workers have the same internal topics.
var ErrRival = errors.New("another group of workers uses the internal topics")

// Claim describes the workers that look for a rival.
type Claim struct {
	// Groups are their own groups.
	Groups []string
	// ConfigTopic has their connectors.
	ConfigTopic string
	// JavaWorkers has the connectors that Java's workers run according to the status topic, by the workers' ids.
	JavaWorkers map[string][]string
}

// FindRival returns another group whose members run the same connectors, or "". It sees only the groups that the client may
// describe. settled is false if a group is rebalancing or a broker has not answered, so that a rival may be hidden.
//
// It asks the groups instead of storing an owner in a topic, so a cluster can still change its group.id while it is down.
func FindRival(ctx context.Context, cl *client.Client, claim Claim) (rival string, settled bool) {
	listed, err := cl.Admin.ListGroups(ctx)
	settled = err == nil

	request := kmsg.NewPtrDescribeGroupsRequest()
	for _, g := range listed.Sorted() {
		if g.ProtocolType == protocolType && g.State != "Empty" && !slices.Contains(claim.Groups, g.Group) {
			request.Groups = append(request.Groups, g.Group)
		}
	}
	if len(request.Groups) == 0 {
		return "", settled
	}

	response, err := request.RequestWith(ctx, cl)
	if err != nil {
		return "", false
	}

	for _, g := range response.Groups {
		if slices.ContainsFunc(g.Members, claim.isContestedBy) {
			return g.Group, true
		}
		settled = settled && (len(g.Members) == 0 || g.State == "Stable")
	}

	return "", settled
}

func (c Claim) isContestedBy(member kmsg.DescribeGroupsResponseGroupMember) bool {
	var r report
	if json.Unmarshal(member.ProtocolMetadata, &r) == nil {
		return r.Topics.Config == c.ConfigTopic
	}

	// Java's worker does not publish its topics, but its URL and its jobs. The URL alone would not do: a worker that has
	// crashed leaves its statuses behind, and one with other topics may have its address now.
	for worker, connectors := range c.JavaWorkers {
		if !bytes.Contains(member.ProtocolMetadata, []byte("://"+worker+"/")) {
			continue
		}

		for _, name := range connectors {
			encoded := append(binary.BigEndian.AppendUint16(nil, uint16(len(name))), name...)
			if bytes.Contains(member.ProtocolMetadata, encoded) || bytes.Contains(member.MemberAssignment, encoded) {
				return true
			}
		}
	}

	return false
}
