package tiers

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// Catalog asks a broker what its store has, which needs alter on the cluster. It fails if the query names a cluster
// that the store does not have.
func Catalog(ctx context.Context, cl *client.Client, q tiering.CatalogQuery) (*tiering.Catalog, error) {
	const what = "could not read what the store has"
	request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	timeout := cl.Timeout / 10 * 9 // so that the broker can still say why
	request.TimeoutMillis = int32(min(timeout.Milliseconds(), math.MaxInt32))
	if err := setQuery(&request.UnknownTags, q); err != nil {
		return nil, failure.Wrap(err, what)
	}

	response, err := request.RequestWith(ctx, cl)
	if err != nil {
		return nil, failure.Wrap(err, what)
	}

	catalog := new(tiering.Catalog)
	found, err := readAnswer(&response.UnknownTags, catalog)
	refusal := kerr.ErrorForCode(response.ErrorCode)
	switch {
	case errors.Is(refusal, kerr.InvalidConfig), refusal == nil && !found:
		return nil, &failure.Error{
			Code: failure.CodeNotHere,
			What: "this cluster has no store to restore from",
			Why:  client.Deref(response.ErrorMessage),
			Try: "start Klamm's brokers with remote.log.storage.system.enable=true and the old cluster's " +
				"rsm.config keys",
		}
	case errors.Is(refusal, kerr.KafkaStorageError):
		return nil, &failure.Error{
			Code: failure.CodeBroker, What: what, Why: client.Deref(response.ErrorMessage), Try: "klamm doctor",
		}
	case refusal != nil:
		return nil, failure.Refusal(refusal, client.Deref(response.ErrorMessage), what)
	case err != nil:
		return nil, failure.Wrap(err, what)
	case q.Cluster != "" && q.Shard == "" && q.Watch == nil && q.Record == nil && catalog.Contents == nil:
		return nil, MissingCluster(catalog, q.Cluster)
	}
	return catalog, nil
}

// MissingCluster returns the failure for a cluster that a store does not have. It names those that it has.
func MissingCluster(catalog *tiering.Catalog, name string) *failure.Error {
	f := &failure.Error{
		Code: failure.CodeNotFound,
		What: fmt.Sprintf("cluster %s not found in %s", name, catalog.Store),
		Why:  "the store has no cluster at all",
		Try:  "give the brokers the old cluster's bucket and rsm.config.key.prefix",
	}

	var known []string
	for _, c := range catalog.Clusters {
		if !c.Current {
			known = append(known, fmt.Sprintf("%s (%s, last changed %s)",
				Name(c, catalog.Clusters), humanize.Count(c.Topics, "topic"), humanize.Time(c.ChangedAt.UnixMilli())))
		}
	}
	if len(known) > 0 {
		f.Why = "it has " + humanize.Some(known, 5, ", and more")
		f.Try = "one of these; klamm cluster stored lists all"
	} else if len(catalog.Clusters) > 0 {
		f.Why = "the store has only this cluster"
	}
	if len(catalog.Damage) > 0 {
		f.Why += "\n" + strings.Join(catalog.Damage, "\n")
	}
	return f
}

// Name returns what --from-store takes for a cluster: its id, with the generation if others have the same id.
func Name(c tiering.StoredCluster, all []tiering.StoredCluster) string {
	isNamesake := func(o tiering.StoredCluster) bool { return o.ID == c.ID && o.Generation != c.Generation }
	if slices.ContainsFunc(all, isNamesake) {
		return c.ID + "/" + c.Generation
	}
	return c.ID
}
