package teams

import (
	"fmt"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/security/team"
)

// Summary is a team with its limits and its usage. A limit is nil if there is none, and a usage if the controller does
// not know it.
type Summary struct {
	Team            string   `json:"team"`
	Prefix          string   `json:"prefix"`
	Topics          int64    `json:"topics"`
	Produce         *int64   `json:"produce_byte_rate"`
	ProduceLimit    *int64   `json:"produce_byte_rate_limit"`
	Consume         *int64   `json:"consume_byte_rate"`
	ConsumeLimit    *int64   `json:"consume_byte_rate_limit"`
	Storage         *int64   `json:"storage_bytes"`
	StorageLimit    *int64   `json:"storage_bytes_limit"`
	Partitions      int64    `json:"partitions"`
	PartitionsLimit *int64   `json:"partitions_limit"`
	Retention       *int64   `json:"max_retention_ms"`
	Compaction      bool     `json:"allow_compaction"`
	Replicas        *int64   `json:"min_replication_factor"`
	Groups          []string `json:"groups"`
	Notes           []string `json:"notes"`
}

// Summaries returns a Summary of each team.
func (s Status) Summaries() []Summary { return client.Map(s.Teams, s.Summarize) }

// Summarize describes one of the teams.
func (s Status) Summarize(d team.Description) Summary {
	set := func(n int64) *int64 {
		if n == 0 {
			return nil
		}
		return &n
	}
	return Summary{
		Team:            d.Name,
		Prefix:          d.Prefix,
		Topics:          d.Usage.Topics,
		Produce:         d.Usage.Produce,
		ProduceLimit:    set(d.Limits.Produce),
		Consume:         d.Usage.Consume,
		ConsumeLimit:    set(d.Limits.Consume),
		Storage:         d.Usage.Storage,
		StorageLimit:    set(d.Limits.Storage),
		Partitions:      d.Usage.Partitions,
		PartitionsLimit: set(d.Limits.Partitions),
		Retention:       set(d.Limits.Retention),
		Compaction:      d.Limits.Compaction,
		Replicas:        set(d.Limits.Replicas),
		Groups:          append([]string{}, d.Groups...),
		Notes:           notes(d, s.Cluster),
	}
}

// notes says which limits a team has reached or breaks, and why figures are missing. cluster may be nil.
func notes(d team.Description, cluster *team.Cluster) []string {
	list := []string{}
	if cluster != nil && !cluster.Authorizer {
		list = append(list, "The cluster has no authorizer, so nothing keeps the team to its prefix, or others out of it.")
	}
	if cluster != nil && !cluster.Groups && len(d.Groups) > 0 {
		list = append(list, "The team has groups, but "+NoGroups+".")
	}

	switch {
	case d.Usage.Produce == nil:
		list = append(list, "The controller does not answer, so the rates and the storage are unknown. The brokers keep "+
			"their last shares.")
	case d.Usage.Storage == nil:
		list = append(list, "The storage is unknown until the brokers have reported all partitions, which takes a few seconds.")
	case d.Limits.Storage > 0 && *d.Usage.Storage >= d.Limits.Storage:
		list = append(list, "The storage limit is reached, so the team's topics take no more records. The team can still "+
			"read and delete.")
	}
	if d.Limits.Partitions > 0 && d.Usage.Partitions >= d.Limits.Partitions {
		list = append(list, "The partition limit is reached, so the team can create no more topics or partitions.")
	}

	list = append(list, d.Breaches...)
	if more := d.BreachCount - len(d.Breaches); more > 0 {
		list = append(list, fmt.Sprintf("%s of topics also break a limit.", humanize.Count(more, "more setting")))
	}
	return list
}
