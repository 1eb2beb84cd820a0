package released

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/testcluster"
)

// TestTheTeamsOfEachReleaseKeepTheirLimits tries to pass each limit that one node can enforce.
func TestTheTeamsOfEachReleaseKeepTheirLimits(t *testing.T) {
	t.Parallel()
	recording{name: "teams", since: "0.5", write: (*program).writeTeams}.each(t, func(p *program) {
		p.start()
		ctx := p.t.Context()
		adm := kadm.NewClient(p.client())
		refused := func(what string, err error) {
			if !errors.Is(err, kerr.PolicyViolation) {
				p.t.Errorf("%s: got %v, want a policy violation", what, err)
			}
		}

		refused("a record beyond the storage limit", p.writeToFullTeam())

		_, err := adm.CreateTopic(ctx, 2, 1, nil, "pay.many")
		refused("too many partitions", err)

		_, err = adm.CreateTopic(ctx, 1, 1, map[string]*string{"retention.ms": new("-1")}, "pay.endless")
		refused("too long a retention", err)

		_, err = adm.CreateTopic(ctx, 1, 1, nil, "safe.single")
		refused("too few replicas", err)

		_, err = adm.CreateTopic(ctx, 1, 1, map[string]*string{"cleanup.policy": new("compact")}, "pay.last")
		must(p.t, err)

		const template = "template={{.team}}:{{.produce_byte_rate_limit}}:{{.consume_byte_rate_limit}}"
		rates := p.output("team", "list", "-o", template)
		if !strings.Contains(rates, "pay:1000:2000\n") {
			p.t.Errorf("the teams have these rates:\n%s", rates)
		}

		p.do("acl check pay write topic:pay.in")
	})
}

// writeTeams leaves a team that has room for one partition, a team that needs replicas, and a full team.
func (p *program) writeTeams(ending os.Signal) {
	stop := p.start()
	defer stop(ending)

	retention := fmt.Sprint(" --allow-compaction --max-retention ", decades, "ms")
	p.do("team create pay --no-login --produce 1kB --consume 2kB --partitions 3"+retention,
		"topic create pay.in -p 2",
		"team create safe --no-login",
		"team create full --no-login --storage 1kB",
		"topic create full.logs -p 1")

	// The command for teams refuses a limit that one node cannot meet.
	altered, err := kadm.NewClient(p.client()).AlterClientQuotas(p.t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("safe")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "klamm.team.min_replication_factor", Value: 3}},
	}})
	must(p.t, err)
	must(p.t, altered[0].Err)

	testcluster.Until(p.t, "the team is full", func(context.Context) bool {
		return errors.Is(p.writeToFullTeam(), kerr.PolicyViolation)
	})
}

func (p *program) writeToFullTeam() error {
	cl := p.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer cl.Close()

	return cl.ProduceSync(p.t.Context(), &kgo.Record{Topic: "full.logs", Value: make([]byte, 1000)}).FirstErr()
}
