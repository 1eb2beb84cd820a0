package changes

import (
	"fmt"

	"github.com/klamm/klamm/internal/protocol/wire"
)

func ofNodes(request wire.Message, emit func(Change)) (covered bool) {
	add := func(id int32, detail string) { emit(change("node", fmt.Sprint(id), detail).whole()) }

	switch q := request.(type) {
	case *wire.UnregisterBrokerRequest:
		add(q.BrokerId, "remove the broker")
	case *wire.UnregisterControllerRequest:
		add(q.ControllerId, "remove the controller")
	case *wire.AddRaftVoterRequest:
		add(q.VoterId, "add the voter")
	case *wire.RemoveRaftVoterRequest:
		add(q.VoterId, "remove the voter")
	case *wire.UpdateFeaturesRequest:
		for _, f := range q.FeatureUpdates {
			emit(change("feature", f.Feature, fmt.Sprint("set the level ", f.MaxVersionLevel)).whole())
		}
	default:
		return false
	}

	return true
}
