package reconciler

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/service/mirror/layout"
)

// correctKeys undoes a lock or an unlock that has arrived after a later step, as from an instance that was frozen. It also
// locks the old originals of a standby that has failed over, once they can be reached.
func (r *Reconciler) correctKeys(ctx context.Context, v *clusterView) {
	names := where(v.topics, func(t *mirrors.Topic) bool { return mayHaveWrongKeys(t) || r.fencesOriginal(t) })
	names = slices.DeleteFunc(names, func(name string) bool {
		original, copied := v.sides(name)
		return !original.has(name) || !copied.has(name)
	})
	if len(names) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, layout.Timeout)
	defer cancel()

	for _, l := range []*layout.Layout{v.source, v.home} {
		described, _ := l.Client.Admin.DescribeTopicConfigs(ctx, names...) // the next poll tries again
		for _, topic := range described {
			if topic.Err == nil {
				r.correctKeysOf(ctx, v, l, topic)
			}
		}
	}
}

// fencesOriginal reports whether a topic's old original has to be read-only, because a standby has taken over from it.
func (r *Reconciler) fencesOriginal(t *mirrors.Topic) bool {
	return t.Phase == mirrors.Promoted && r.steps.FencesOriginal(t)
}

// mayHaveWrongKeys reports whether a late request can have changed a topic. In its first round, that is only an adoption, which
// takes no topic with records.
func mayHaveWrongKeys(t *mirrors.Topic) bool {
	switch {
	case t.Round > 0:
		return t.Flows() || t.Phase == mirrors.Promoted
	case t.Phase != mirrors.Promoted, time.Since(t.Cut.At) < gracePeriod: // a broker may not know of the unlock yet
		return false
	}
	return !slices.ContainsFunc(t.Cut.Copy, func(end int64) bool { return end > 0 })
}

func (r *Reconciler) correctKeysOf(ctx context.Context, v *clusterView, in *layout.Layout, topic kadm.ResourceConfig) {
	values := map[string]string{}
	for _, c := range topic.Configs {
		values[c.Key] = c.MaybeValue()
	}

	t := v.topics[topic.Name]
	other, copied := v.sides(topic.Name)
	isCopy := copied.Layout == in
	if !isCopy {
		other = copied
	}

	// In a chain, the topic may belong to another cluster's mirror of the same name. That has added the id of its own original.
	ids := config.SplitList(values[mirroring.KeySourceIDs])
	own := append(client.Map(t.FormerIDs, mirrors.TopicID.String), other.id.String())
	paired := len(ids) > 0 && slices.Contains(own, ids[len(ids)-1])
	wanted := isCopy && t.Flows() && t.Producer == nil || !isCopy && r.fencesOriginal(t)

	var correct func() error
	switch owner := mirroring.Name(values); {
	case wanted && owner == "":
		correct = func() error {
			if err := r.confirmNoTakeover(ctx, topic.Name); err != nil && isCopy {
				return err
			}
			return r.lock(ctx, in.Client, topic.Name, other.id.String())
		}
	case !wanted && owner == r.Handle.Name && paired:
		correct = func() error { return r.unlock(ctx, in.Client, []string{topic.Name}) }
	default:
		return
	}

	switch {
	case r.confirm(ctx, v.topics, topic.Name) != nil || correct() != nil: // the next poll tries again
	case wanted && !isCopy:
		r.Logger.Info("a standby has made a topic of its old primary read-only", "event", "mirror_primary_fenced",
			"topic", topic.Name, "cluster", in.Cluster)
	default:
		r.Logger.Warn("a mirror has corrected whether a topic is read-only", "event", "mirror_key_corrected",
			"topic", topic.Name, "cluster", in.Cluster, "read_only", wanted)
	}
}

// unlock makes some mirror topics writable.
func (r *Reconciler) unlock(ctx context.Context, cl *client.Client, names []string) error {
	changes := []settings.Change{removal(mirroring.KeyName), removal(mirroring.KeyPromoting)}
	if r.isStandby() { // any other cluster may not know these keys
		changes = append(changes, standbyRemovals()...)
	}
	return alter(ctx, cl, names, changes...)
}

// markStandby makes some mirror topics keep what a failover may have to truncate.
func markStandby(ctx context.Context, cl *client.Client, names []string) error {
	return alter(ctx, cl, names, settings.Change{Key: mirroring.KeyStandby, Value: new("true")})
}

// raiseEpoch is markStandby that also makes the topics refuse the appends of earlier epochs. A mirror's epoch is its round.
func raiseEpoch(ctx context.Context, cl *client.Client, names []string, epoch int32) error {
	return alter(ctx, cl, names,
		settings.Change{Key: mirroring.KeyStandby, Value: new("true")},
		settings.Change{Key: mirroring.KeyEpoch, Value: new(strconv.Itoa(int(epoch)))})
}

func standbyRemovals() []settings.Change {
	return []settings.Change{removal(mirroring.KeyStandby), removal(mirroring.KeyEpoch)}
}

// lock turns a topic into a mirror topic. sourceID is the id of its new original.
func (r *Reconciler) lock(ctx context.Context, cl *client.Client, name, sourceID string) error {
	changes := []settings.Change{
		{Key: mirroring.KeyName, Value: &r.Handle.Name},
		{Key: mirroring.KeySourceIDs, Op: kmsg.IncrementalAlterConfigOpAppend, Value: &sourceID},
	}
	if r.Definition.Standby { // from now on, its cleaner leaves the way back open
		changes = append(changes, settings.Change{Key: mirroring.KeyStandby, Value: new("true")})
	}
	return alter(ctx, cl, []string{name}, changes...)
}

func removal(key string) settings.Change {
	return settings.Change{Key: key, Op: kmsg.IncrementalAlterConfigOpDelete}
}

// alter changes those of some topics that exist.
func alter(ctx context.Context, cl *client.Client, names []string, changes ...settings.Change) error {
	if len(names) == 0 {
		return nil
	}

	for i, o := range settings.Alter(ctx, cl, kmsg.ConfigResourceTypeTopic, names, changes, false) {
		if o.Err != nil && !errors.Is(o.Err, kerr.UnknownTopicOrPartition) {
			return fmt.Errorf("cannot change the settings of topic %s: %w", names[i], failure.WithMessage(o.Err, o.Message))
		}
	}
	return nil
}
