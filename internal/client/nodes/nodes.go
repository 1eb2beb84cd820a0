// Package nodes describes the brokers of a cluster, and drains them.
package nodes

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/settings"
)

// Details describe one broker.
type Details struct {
	health.Node
	Version string    `json:"version"` // empty if the broker did not answer
	Dirs    []LogDir  `json:"log_dirs"`
	Configs []Setting `json:"configs"` // keys that differ from the default
	Notes   []string  `json:"notes,omitempty"`
	// Unanswered is why the broker did not answer.
	Unanswered error `json:"-"`
}

// LogDir is a log directory of a broker.
type LogDir struct {
	Dir        string `json:"directory"`
	Partitions int    `json:"partitions"`
	Bytes      int64  `json:"bytes"`
	Total      *int64 `json:"total_bytes"`  // of its disk; null if unknown
	Usable     *int64 `json:"usable_bytes"` // of its disk; null if unknown
	Error      string `json:"error"`        // empty if it is online
}

// Setting is a configuration key with its value.
type Setting struct {
	// Broker is null if all brokers have the same value.
	Broker *int32 `json:"broker"`
	settings.Row
}

// Missing returns the failure for an unknown broker.
func Missing(id int32) *failure.Error {
	return failure.NotFound("node", strconv.Itoa(int(id)), "klamm node list")
}

// Describe collects the details of brokers.
func Describe(ctx context.Context, cl *client.Client, s *health.Cluster, ids []int32) (pages []Details, fails []*failure.Error) {
	dirs := health.LogDirs(ctx, cl)
	s.AskMoves(ctx, cl)
	rows := s.Nodes(dirs)
	active := slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return !slices.Contains(s.Answering(), id) })
	told := health.Versions(ctx, cl, active)
	ctx, cancel := context.WithTimeout(ctx, health.BrokerTimeout)
	defer cancel()
	configs := settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeBroker, Names: humanize.IDTexts(active)})
	for _, id := range ids {
		i := slices.IndexFunc(rows, func(r health.Node) bool { return r.ID == id })
		if i < 0 {
			fails = append(fails, Missing(id))
			continue
		}
		p := Details{Node: rows[i], Version: told[id].Software, Unanswered: told[id].Err, Dirs: LogDirs(dirs[id]), Configs: []Setting{}}
		if p.Silent {
			p.Unanswered = errors.New("there is no controller that could fence it")
		}
		if of := configs[strconv.Itoa(int(id))]; of != nil {
			if of.Err != nil && p.Unanswered == nil {
				p.Notes = append(p.Notes, "could not read the configuration: "+health.ErrorText(of.Err))
			}
			for _, row := range of.Rows {
				if !row.IsDefault() {
					p.Configs = append(p.Configs, Setting{&id, row})
				}
			}
		}
		pages = append(pages, p)
	}
	return pages, fails
}

// LogDirs summarizes the log directories of a broker, in order. The result is never nil.
func LogDirs(on kadm.DescribedLogDirs) []LogDir {
	dirs := []LogDir{}
	for _, d := range on.Sorted() {
		row := LogDir{Dir: d.Dir, Bytes: d.Size()}
		d.Topics.Each(func(kadm.DescribedLogDirPartition) { row.Partitions++ })
		if d.TotalBytes >= 0 && d.UsableBytes >= 0 {
			row.Total, row.Usable = &d.TotalBytes, &d.UsableBytes
		}
		if d.Err != nil {
			row.Error = health.ErrorText(d.Err)
		}
		dirs = append(dirs, row)
	}
	return dirs
}
