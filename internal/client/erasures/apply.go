package erasures

import (
	"cmp"
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/points"
)

// NewRequest returns a name for the erasures of one command.
func NewRequest() string { return strings.ToLower(rand.Text()[:10]) }

// ApplyAll applies the plans of FindAll under a new request, and returns that once their records are hidden. It is empty if no
// plan had anything to erase.
func ApplyAll(ctx context.Context, cl *client.Client, plans []*Plan) (request string, err error) {
	// Nobody was asked about a queue in which nothing was found, so it is not searched again.
	isConfirmed := map[string]bool{}
	for _, p := range plans {
		isConfirmed[p.Queue] = isConfirmed[p.Queue] || !p.IsEmpty()
	}

	request = NewRequest()
	var last erasing.ID
	for _, p := range plans {
		if isConfirmed[p.Queue] {
			if err := p.Refresh(ctx, cl); err != nil {
				return "", err
			}
		}
		if p.IsEmpty() {
			continue
		}

		if last, err = p.Apply(ctx, cl, request); err != nil {
			return "", err
		}
		p.Request = request

		// Until the brokers hide them, jobs can move on to the queue's next topic.
		if p.Queue != "" {
			if err := AwaitBrokers(ctx, cl, request, last); err != nil {
				return "", err
			}
		}
	}

	if last == 0 {
		return "", nil
	}
	return request, AwaitHidden(ctx, cl, request, last)
}

// Apply appends the deletes, and has the controller accept the erasure. It returns the id for AwaitHidden.
//
// The deletes come first. If the erasure then fails, the keys are deleted and a repeated command finds their records again.
// In the other order it would find nothing, and the views and sinks would keep their rows.
func (p *Plan) Apply(ctx context.Context, cl *client.Client, request string) (erasing.ID, error) {
	if err := p.checkAccepted(ctx, cl); err != nil {
		return 0, failure.Wrap(err, "nothing was erased from topic %s", p.Topic)
	}

	firstDeletes, err := p.appendDeletes(ctx, cl)
	if err != nil {
		return 0, failure.Wrap(err, "nothing was erased from topic %s, because the deletes could not be appended", p.Topic)
	}

	id, err := Submit(ctx, cl, request, p.target.ID, p.parts(firstDeletes))
	if err != nil {
		f := failure.Wrap(err, "could not erase all the records of topic %s", p.Topic)
		f.Try = cmp.Or(f.Try, "the same command again, which finds the records that are left")
		return 0, f
	}
	return id, nil
}

// checkAccepted returns the refusal that the erasure would get, so that nobody without the right to it deletes keys.
func (p *Plan) checkAccepted(ctx context.Context, cl *client.Client) error {
	check := &erasing.Check{TopicID: points.UUID(p.target.ID), Size: p.size()}
	_, err := askAny(ctx, cl, erasing.Query{Check: check})
	return err
}

// parts returns what the cluster is asked to erase. A key covers the records before the first delete in its partition, since
// each of those is followed by its own. Without deletes, it covers the records up to the last one that was found.
func (p *Plan) parts(firstDeletes map[int32]int64) (parts []erasure.Part) {
	keys := map[int32][]erasure.Key{}
	for k, whole := range p.whole {
		before := erasure.Record{Offset: whole.last.Offset + 1, Epoch: whole.last.Epoch}
		if whole.needsDelete {
			before.Offset = max(before.Offset, firstDeletes[k.partition])
			before.Epoch = max(before.Epoch, p.target.Partitions[k.partition].LeaderEpoch)
		}
		keys[k.partition] = append(keys[k.partition], erasure.Key{Digest: erasure.DigestOf([]byte(k.key)), Before: before})
	}

	for _, partition := range slices.Sorted(maps.Keys(p.target.Partitions)) {
		var all []erasure.Record
		for offset, r := range p.found[partition] {
			all = append(all, erasure.Record{Offset: offset, Epoch: r.epoch})
		}
		parts = append(parts, erasure.Part{
			Partition: partition,
			Records:   erasure.NewSet(all...),
			Keys:      erasure.NewKeys(append(keys[partition], p.former[partition]...)...),
			IsTable:   p.target.hasVersions,
		})
	}
	return erasure.Merge(parts) // which drops the empty ones
}
