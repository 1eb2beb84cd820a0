package herder

import (
	"cmp"
	"context"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/erasures"
	"github.com/klamm/klamm/internal/kafka/release"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/store"
)

// eraseTimeout limits how long a deletion waits for the erasure of its secrets to be accepted.
const eraseTimeout = 10 * time.Second

// TokenSecret returns the secret and salt that all workers use to derive the key for the catalog's tokens. The salt is
// the config topic's id, known only to users who may describe that topic. Either is empty if there is none.
func (h *Herder) TokenSecret(ctx context.Context) (secret, salt string, err error) {
	secret, err = h.o.Worker.TokenSecret()
	if err != nil || secret == "" || h.o.Mode == Standalone {
		return "", "", err
	}

	name := h.o.Worker.Topic("config").Name
	err = h.withClient(ctx, func(ctx context.Context, cl *client.Client) error {
		details, err := cl.Admin.ListTopics(ctx, name)
		if id := details[name].ID; id != (kadm.TopicID{}) {
			salt = id.String()
		}
		return cmp.Or(err, ignore(details[name].Err, kerr.UnknownTopicOrPartition))
	})
	return secret, salt, err
}

// configTopics returns the topics that have a connector's configuration.
func (h *Herder) configTopics(c store.Connector) []store.Topic {
	if h.o.Mode == Standalone { // it keeps them in memory
		return nil
	}

	topics := []store.Topic{h.o.Worker.Topic("config")}
	if c.InJava() {
		topics = append(topics, store.Topic{Name: topics[0].Name + spec.JavaSuffix})
	}
	return topics
}

// limitLag makes sure that compaction removes the earlier configurations of a connector within an hour.
//
// They are not erased while the connector exists. An erasure also applies to the restore points, so a cluster that is restored
// from an earlier one would lack the connector.
func (h *Herder) limitLag(ctx context.Context, c store.Connector) {
	for _, t := range h.configTopics(c) {
		_ = t.LimitLag(ctx, h.cl) // the change is stored anyway, and the next one tries again
	}
}

// eraseSecrets takes the configurations of a deleted connector off the disks, if they have secrets. Where the cluster or the
// worker's rights do not allow that, compaction removes them later.
func (h *Herder) eraseSecrets(ctx context.Context, deleted store.Connector) {
	h.limitLag(ctx, deleted)

	ctx, cancel := context.WithTimeout(ctx, eraseTimeout)
	defer cancel()

	concerns := func(key []byte) bool { return store.HasConfigOf(key, deleted.Name) }
	isSecret := func(r *kgo.Record) bool {
		c := store.ConfigIn(r.Value)
		c.Runtime.Passwords = append(c.Runtime.Passwords, deleted.Runtime.Passwords...) // a task's record names none
		return !maps.Equal(h.o.Worker.Mask(c).Redact(c.Config), c.Config)
	}

	for _, t := range h.configTopics(deleted) {
		lacks, err := acls.Lacks(ctx, h.cl, auth.Right{Operation: auth.Delete, Resource: auth.Topic, Name: t.Name})
		if lacks || err != nil || release.Require08(ctx, h.cl.Client) != nil {
			continue
		}

		if err := erasures.EraseDeleted(ctx, h.cl, t.Name, concerns, isSecret); err != nil && !erasures.Unsupported(err) {
			h.log.Warn("the secrets of a deleted connector could not be erased, and stay until the topic is compacted",
				"event", "connect_secrets_not_erased", "connector", deleted.Name, "topic", t.Name, "error", err)
		}
	}
}
