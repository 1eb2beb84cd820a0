package group

import (
	"fmt"
	"hash/fnv"

	"github.com/klamm/klamm/internal/kafka/materialize"
)

// ownGroupProtocol returns the protocol of a view's own group. Release 0.7 runs such a view with a topology that names its
// inputs and its changelog, and the broker admits only members that agree with it.
func ownGroupProtocol(view materialize.Member) string {
	h := fnv.New32a()
	fmt.Fprint(h, view.OwnGroupTopics(), "|")
	fmt.Fprint(h, view.Changelog, "|")

	return fmt.Sprintf("%s%08x", ClassicProtocolPrefix, h.Sum32())
}
