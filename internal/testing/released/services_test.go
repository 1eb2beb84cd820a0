package released

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// services are the properties that run the registry, Connect and SQL beside a node.
const services = `klamm.services=registry,connect,sql
group.streams.initial.rebalance.delay.ms=0
klamm.registry.listeners=http://127.0.0.1:0
klamm.connect.listeners=http://127.0.0.1:0
klamm.connect.allowed.paths=.
klamm.sql.listeners=http://127.0.0.1:0
klamm.sql.klamm.postgres.listener=
klamm.sql.ksql.streams.state.dir=` + stateDir + "\n"

// stateDir has the local stores of the persistent queries.
const stateDir = "state"

// totals maps the tables that add up the sales to their windows. Each uses a different kind of store in package streams.
var totals = map[string]string{
	"TOTAL":    "",
	"HOURLY":   "WINDOW TUMBLING (SIZE 1 HOUR, RETENTION 18000 DAYS)",
	"SESSIONS": "WINDOW SESSION (1 HOUR, RETENTION 18000 DAYS)",
}

// TestTheServicesOfEachReleaseResume starts the registry, Connect and SQL on what each release left. A connector reads sales from a
// file, and persistent queries add them up. After one more sale, the sums are only right if offsets and stores were read correctly.
func TestTheServicesOfEachReleaseResume(t *testing.T) {
	t.Parallel()
	r := recording{name: "services", since: "0.4", stoppedOnly: true, write: (*program).writeServices}
	t.Run("local stores", func(t *testing.T) { r.each(t, (*program).resumeServices) })
	if *record != "" {
		return // both use the same archive
	}

	t.Run("changelogs", func(t *testing.T) {
		r.each(t, func(p *program) {
			must(p.t, os.RemoveAll(filepath.Join(p.dir, stateDir)))
			p.resumeServices()
		})
	})
}

// writeServiceFiles writes schemas, and a connector with its input.
func (p *program) writeServiceFiles() {
	p.write("sale.avsc", `{"type":"record","name":"Sale","fields":[{"name":"amount","type":"long"}]}`)
	p.write("sale2.avsc", `{"type":"record","name":"Sale","fields":[{"name":"amount","type":"long"},{"name":"shop","type":"string","default":""}]}`)
	p.write("shop.proto", `syntax = "proto3"; message Shop { string name = 1; }`)
	p.write("refund.json", `{"type":"object","properties":{"amount":{"type":"integer"}}}`)
	p.write("sales.properties", "name=sales\nconnector.class=FileStreamSource\nfile=sales.jsonl\ntopic=sales\nvalue.converter=StringConverter\n")
	p.write("sales.jsonl", sales(1, 2, 3))
}

func (p *program) writeServices(ending os.Signal) {
	stop := p.start(services)
	p.writeServiceFiles()
	for _, line := range []string{
		"schema create sale sale.avsc",
		"schema create sale sale2.avsc",
		"schema create shop shop.proto",
		"schema create refund refund.json",
		"schema compat sale --set FULL",
		"topic create sales",
		"connect create sales.properties",
	} {
		p.output(strings.Fields(line)...)
	}
	p.ksql("CREATE STREAM SALES (SHOP STRING, AMOUNT BIGINT, SOLD BIGINT) WITH (KAFKA_TOPIC='sales', VALUE_FORMAT='JSON', TIMESTAMP='SOLD')")
	for table, window := range totals {
		create := fmt.Sprintf("CREATE TABLE %s AS SELECT SHOP, SUM(AMOUNT) AS AMOUNT FROM SALES %s GROUP BY SHOP", table, window)
		p.ksql("SET 'auto.offset.reset'='earliest'; " + create)
		p.awaitSum(table, 1+2+3)
	}
	p.write(contentsFile, p.definitions())
	stop(ending)
}

func (p *program) resumeServices() {
	want, err := os.ReadFile(filepath.Join(p.dir, contentsFile))
	must(p.t, err)
	p.write("sales.jsonl", sales(1, 2, 3, 1000))
	p.start(services)
	if got := p.definitions(); got != string(want) {
		p.t.Errorf("the services have:\n%s\nand had:\n%s", got, want)
	}
	for table := range totals {
		if sum := p.awaitSum(table, 1000); sum != 1006 {
			p.t.Errorf("the sum in %s is %d, want 1006", table, sum)
		}
	}
}

// sales returns a line of JSON for each amount, all for one shop and one moment.
func sales(amounts ...int) string {
	var lines strings.Builder
	for _, amount := range amounts {
		fmt.Fprintf(&lines, `{"shop":"north","amount":%d,"sold":1798000000000}`+"\n", amount)
	}
	return lines.String()
}

// definitions returns the schemas, connectors and tables that the services have.
func (p *program) definitions() string {
	var all strings.Builder
	for id := 1; id <= 4; id++ {
		all.WriteString(p.output("schema", "get", "--id", fmt.Sprint(id)))
	}
	all.WriteString(p.output("schema", "list", "-o", "template={{.subject}} {{.version}} {{.id}}"))
	all.WriteString(p.output("schema", "compat", "sale", "-o", "template={{.level}}"))
	all.WriteString(p.output("connect", "list", "-o", "name"))
	all.WriteString(p.output("sql", "SHOW TABLES", "-o", "name"))
	return all.String()
}

// awaitSum returns the first committed sum in a table's topic that reaches least.
func (p *program) awaitSum(table string, least int) int {
	cl := p.client(kgo.ConsumeTopics(table), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	for {
		fetches := cl.PollFetches(p.t.Context())
		must(p.t, fetches.Err())
		for r := range fetches.RecordsAll() {
			var row struct{ Amount int }
			if r.Value != nil {
				must(p.t, json.Unmarshal(r.Value, &row))
			}
			if row.Amount >= least {
				return row.Amount
			}
		}
	}
}
