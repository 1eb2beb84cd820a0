// Package setup copies what a mirror needs besides records and offsets: topics, settings, ACLs, quotas and schemas. It keeps no
// state: each call compares both clusters, so the next one continues whatever was interrupted.
//
// Start reading at topics.go and cluster.go.
package setup

import (
	"fmt"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/reconcile"
)

// How notes name the two clusters.
const (
	source      = "the source"
	destination = "the destination"
)

// Link is a direction of a mirror.
type Link struct {
	// Name is the mirror's name.
	Name     string
	From, To *client.Client
	// Definition has the settings that override the originals'. It may be nil.
	Definition *mirrors.Definition
	// IsNew says that the mirror does not exist yet, so that Check decides whether it is a standby.
	IsNew bool
	// Reversed says that To is the mirror's source.
	Reversed bool
	// Keeps says that To has mirror topics, which keep offsets.
	Keeps bool
	// Resyncs says that the former copies have just been deleted. An empty topic that looks promoted has then lost its key to a
	// late request.
	Resyncs bool
}

// notes collects what is not copied.
type notes []mirrors.Note

// inform adds a note that needs no action.
func (n *notes) inform(kind reconcile.Kind, name, try, format string, args ...any) {
	*n = append(*n, mirrors.Note{Kind: string(kind), Name: name, What: fmt.Sprintf(format, args...), Try: try})
}

// problem adds a note about which somebody should act.
func (n *notes) problem(kind reconcile.Kind, name, try, format string, args ...any) {
	*n = append(*n, mirrors.Note{Kind: string(kind), Name: name, What: fmt.Sprintf(format, args...), Try: try, Problem: true})
}

// fail adds the problem for a failure.
func (n *notes) fail(kind reconcile.Kind, name string, f *failure.Error) {
	try := f.Try
	if try == "" {
		try = "remove the cause; the mirror tries again by itself"
	}
	n.problem(kind, name, try, "%s", f.Error())
}

// unread adds notes for what a cluster has not revealed. Resources that share a cause share a note.
func (n *notes) unread(state *reconcile.State, cluster string) {
	type cause struct {
		kind reconcile.Kind
		text string
	}
	noted := map[cause]int{}
	others := map[int]int{}

	for _, u := range state.Unread {
		if cluster == source && u.Absent() {
			continue
		}

		c := cause{u.Kind, failure.From(u.Err).Code}
		if i, ok := noted[c]; ok {
			others[i]++
			continue
		}
		noted[c] = len(*n)
		n.unreadPart(u, cluster)
	}

	for i, count := range others {
		(*n)[i].What += " (and " + humanize.Count(count, "other") + ")"
	}
}

// rightsToRead are what a user needs to read each kind.
var rightsToRead = map[reconcile.Kind]string{
	reconcile.KindTopic:   "describe-configs on the topics",
	reconcile.KindGroup:   "describe-configs on the groups",
	reconcile.KindBrokers: "describe-configs on the cluster",
	reconcile.KindQuota:   "describe-configs on the cluster",
	reconcile.KindACL:     "describe on the cluster",
	reconcile.KindUser:    "describe on the cluster",
}

func (n *notes) unreadPart(u reconcile.Unread, cluster string) {
	f := u.Failure(cluster)
	if f.Code != failure.CodeAuth {
		n.fail(u.Kind, u.Name, f)
		return
	}

	// A source may keep the rest to itself. Without its ACLs, though, a revoked right would live on.
	try := fmt.Sprintf("grant the mirror's user %s in %s", rightsToRead[u.Kind], cluster)
	if cluster == source && u.Kind != reconcile.KindTopic && u.Kind != reconcile.KindACL {
		n.inform(u.Kind, u.Name, try, "%s", f.Error())
		return
	}
	n.problem(u.Kind, u.Name, try, "%s", f.Error())
}

// unsupported adds the note for keys that a destination lacks.
func (n *notes) unsupported(kind reconcile.Kind, name string, values reconcile.Values) {
	if len(values) > 0 {
		n.inform(kind, name, "check that no client relies on it", "%s does not support %s", destination, values)
	}
}
