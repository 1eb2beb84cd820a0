package converge

import "github.com/klamm/klamm/internal/client/reconcile"

// keyOfKlamm is a key that topics have in every release of Klamm, and not in Apache Kafka.
const keyOfKlamm = "flush.before.ack"

// Klamm's controller gives a topic with safeReplicas or more its own keyMinISR, unless the cluster has a default.
const (
	keyMinISR    = "min.insync.replicas"
	safeMinISR   = "2"
	safeReplicas = 3
)

// protection returns that config if an existing topic needs it. Without it, one replica could confirm a record.
func protection(state *reconcile.State, topic string) reconcile.Values {
	return protectionWith(state.Topics[topic].Replicas, state, topic)
}

// protectionWith is protection for a topic that will have this replication factor.
func protectionWith(replicas int16, state *reconcile.State, topic string) reconcile.Values {
	_, isKlamm := state.Effective(topic, keyOfKlamm)
	inherited, isKnown := state.Details[topic].Inherited[keyMinISR]
	if !isKlamm || replicas < safeReplicas || isKnown && inherited != "1" {
		return nil
	}

	return reconcile.Values{keyMinISR: safeMinISR}
}
