package controller

import (
	"fmt"
	"strings"

	"github.com/cockroachdb/datadriven"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/team"
)

// teams runs the commands of testdata/teams that other scripts lack.
func (c *cluster) teams(d *datadriven.TestData, out *strings.Builder) {
	switch d.Cmd {
	case "team-keys": // adds the keys of topics that only teams need
		c.env.Keys = testKeys(c.t,
			config.Key{Name: "segment.ms", Scope: config.Topic, Kind: config.Long, Default: "604800000", Doc: "d"},
			config.Key{Name: "message.timestamp.after.max.ms", Scope: config.Topic, Kind: config.Long, Default: "1000", Doc: "d"},
			config.Key{Name: fileDeleteDelay, Scope: config.Topic, Kind: config.Long, Default: "60000", Doc: "d"},
			config.Key{Name: preallocate, Scope: config.Topic, Kind: config.Boolean, Default: "false", Doc: "d"})
	case "quota": // each line as for quotaEntry, with * for klamm.team.
		for text := range strings.Lines(strings.ReplaceAll(d.Input, "*", "klamm.team.")) {
			q := &wire.AlterClientQuotasRequest{Entries: []wire.AlterClientQuotasRequestEntryData{quotaEntry(text)}}
			r := c.ask(q).(*wire.AlterClientQuotasResponse).Entries[0]
			line(out, "", r.ErrorCode, r.ErrorMessage)
		}
	case "stored": // stored broker team; each line: topic partition bytes
		report := wire.ReportTeamsRequestTeam{Name: d.CmdArgs[1].Key}
		for _, f := range lines(d.Input) {
			size := wire.ReportTeamsRequestSize{
				TopicId:        c.img.Topic(f[0]).ID,
				PartitionIndex: number(f[1]),
				Bytes:          int64(number(f[2])),
			}
			report.Sizes = append(report.Sizes, size)
		}
		q := &wire.ReportTeamsRequest{BrokerId: number(d.CmdArgs[0].Key), Teams: []wire.ReportTeamsRequestTeam{report}}
		for _, t := range c.ask(q).(*wire.ReportTeamsResponse).Teams {
			now, _ := team.Find(c.img, t.Name)
			fmt.Fprintf(out, "%s stored=%d complete=%v full=%d\n", t.Name, t.Stored, t.Complete, now.Full)
		}
	case "restore": // restore name from
		r := c.restore(d.CmdArgs[0].Key, d.CmdArgs[1].Key)
		line(out, "", r.ErrorCode, r.ErrorMessage)
	}
}
