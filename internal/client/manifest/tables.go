package manifest

import (
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
)

// Table is an Iceberg table. Its fields are the flags of klamm table create, and all except Topic may be empty.
type Table struct {
	// Connector has the state and further keys of its connector.
	Connector

	Topic              string
	Warehouse, Catalog string
	// Mode is append or upsert.
	Mode        string
	Key         []string
	PartitionBy string
	Interval    time.Duration
	// Types has entries such as price:double.
	Types  []string
	Format string
}

func (l *loader) table(n node) {
	n.allow("topic", "warehouse", "catalog", "mode", "key", "partition-by", "interval", "types", "format", "config", "state")
	if !strings.Contains(strings.Trim(n.key, "."), ".") {
		n.fail("the table %q needs a namespace, as in default.orders", n.key)
	}

	t := Table{
		Topic:       n.get("topic").required().text(),
		Warehouse:   n.get("warehouse").text(),
		Catalog:     n.get("catalog").text(),
		Mode:        n.get("mode").oneOf("append", "upsert"),
		Key:         client.Map(n.get("key").items(), node.text),
		PartitionBy: strings.Join(client.Map(n.get("partition-by").items(), node.text), ","),
		Format:      n.get("format").text(),
	}
	for _, column := range n.get("types").entries() {
		t.Types = append(t.Types, column.key+":"+column.text())
	}

	if interval := n.get("interval"); interval.isPresent() {
		var err error
		t.Interval, err = humanize.ParseDuration(interval.text())
		interval.check(err)
	}

	t.Connector = l.withSecrets(Tables, n.key, Connector{
		State:  n.get("state").oneOf(Running, Paused, Stopped),
		Config: l.config(Tables, n.key, n.get("config")),
	})
	l.Tables[n.key] = t
}

func tableNode(t Table) *yaml.Node {
	var types mapping
	for _, entry := range t.Types {
		column, kind, _ := strings.Cut(entry, ":")
		types.addText(column, kind)
	}

	var m mapping
	m.addText("topic", t.Topic)
	m.addText("warehouse", t.Warehouse)
	m.addText("catalog", t.Catalog)
	m.addText("mode", t.Mode)
	m.addWords("key", t.Key)
	m.addText("partition-by", t.PartitionBy)
	if t.Interval != 0 {
		m.addText("interval", t.Interval.String())
	}
	m.add("types", types.node())
	m.addText("format", t.Format)

	return append(m, connectorNode(t.Connector).Content...).node()
}
