//go:build linux

package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// cell is one row of the comparison. Its name lists its variations of the base, joined with "+".
type cell struct {
	name     string
	workload string

	client      string
	codec       string
	recordBytes int
	headers     int
	keys        bool
	partitions  int

	security security
	far      bool // each round trip takes 20 ms more
	acls     bool
	quotas   bool

	topicConfigs     map[string]string
	brokerProperties []string // brokers restart when these change
}

// baseCell is four of franz-go's idempotent producers, which write JSON of 250 bytes to 16 partitions over mutual TLS.
func baseCell(name string) cell {
	return cell{
		name:         name,
		workload:     "produce",
		client:       franzGo,
		codec:        "none",
		recordBytes:  orderBytes,
		partitions:   16,
		security:     mutualTLS,
		topicConfigs: map[string]string{},
	}
}

// variation changes one thing in a cell. A cell has at most one variation of each dimension.
type variation struct {
	name      string
	dimension string
	apply     func(*cell)
}

var (
	codecs  = []string{"none", "lz4", "snappy", "zstd", "gzip"}
	clients = []string{"java", "librdkafka", "sarama"}
	// The workloads besides producing.
	everydayWorkloads = []string{"replay", "round-trip", "transactions", "commits", "jobs"}
	otherWorkloads    = []string{"pipelined", "aborts", "cold", "group", "group-848"}
)

// variations returns all variations, in the order of the sweep.
func variations() []variation {
	var all []variation
	add := func(dimension, name string, apply func(*cell)) {
		all = append(all, variation{name: name, dimension: dimension, apply: apply})
	}

	for _, codec := range codecs {
		add("codec", codec, func(c *cell) { c.codec = codec })
	}
	for _, workload := range slices.Concat(everydayWorkloads, otherWorkloads) {
		add("workload", workload, func(c *cell) { c.workload = workload })
	}
	for _, client := range clients {
		add("client", client, func(c *cell) { c.client = client })
	}
	for _, codec := range codecs[1:] {
		add("recompression", "to-"+codec, func(c *cell) { c.topicConfigs["compression.type"] = codec })
	}

	add("size", "50B", func(c *cell) { c.recordBytes = 50 })
	add("size", "10KB", func(c *cell) { c.recordBytes = 10_000 })
	add("size", "500KB", func(c *cell) { c.recordBytes = 500_000 })
	add("size", "5MB", func(c *cell) {
		c.recordBytes = 5_000_000
		c.topicConfigs["max.message.bytes"] = fmt.Sprint(largestBatch)
	})
	add("headers", "headers", func(c *cell) { c.headers = 30 })
	for _, count := range []int{1, 200, 5000} {
		add("partitions", fmt.Sprint(count, "p"), func(c *cell) { c.partitions = count })
	}

	add("distance", "far", func(c *cell) { c.far = true })
	add("security", "plaintext", func(c *cell) { c.security = plaintext })
	add("security", "scram", func(c *cell) { c.security = scramOverTLS })
	add("quotas", "quotas", func(c *cell) { c.quotas = true })
	add("acls", "acls", authorize)
	add("compaction", "compacted", compact)
	return all
}

func authorize(c *cell) {
	const authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

	c.acls = true
	c.brokerProperties = append(c.brokerProperties, "authorizer.class.name="+authorizer)
}

// compact makes the cleaners work during their own broker's turn.
func compact(c *cell) {
	c.keys = true
	c.topicConfigs["cleanup.policy"] = "compact"
	c.topicConfigs["segment.bytes"] = fmt.Sprint(8 << 20)
	c.brokerProperties = append(c.brokerProperties, "log.cleaner.backoff.ms=100")
}

// parseCells returns the cells with these names. "everyday", "intake", "sweep" and "pairs" name sets of cells.
func parseCells(names []string) ([]cell, error) {
	var expanded []string
	for _, name := range names {
		switch name {
		case "everyday":
			expanded = slices.Concat(expanded, codecs, everydayWorkloads)
		case "intake":
			for _, codec := range codecs {
				expanded = append(expanded, "pipelined+"+codec)
			}
		case "sweep":
			expanded = append(expanded, sweep()...)
		case "pairs":
			expanded = append(expanded, pairs(*seed, *pairCount)...)
		default:
			expanded = append(expanded, name)
		}
	}

	var cells []cell
	for i, name := range expanded {
		if slices.Contains(expanded[:i], name) {
			continue
		}

		c, err := parseCell(name)
		if err != nil {
			return nil, err
		}
		cells = append(cells, c)
	}
	return cells, nil
}

func parseCell(name string) (cell, error) {
	c := baseCell(name)
	all := variations()
	chosen := map[string]string{}

	for part := range strings.SplitSeq(name, "+") {
		i := slices.IndexFunc(all, func(v variation) bool { return v.name == part })
		if i < 0 {
			return c, fmt.Errorf("unknown variation %q; choose everyday, sweep, pairs, intake, or some of these joined with +: %s",
				part, strings.Join(namesOf(all), " "))
		}

		if other, taken := chosen[all[i].dimension]; taken {
			return c, fmt.Errorf("%s: %s and %s exclude each other; make two cells of them", name, other, part)
		}
		chosen[all[i].dimension] = part
		all[i].apply(&c)
	}

	if strings.HasPrefix(c.workload, "group") && chosen["partitions"] == "" {
		c.partitions = groupSize
	}

	slices.Sort(c.brokerProperties)
	return c, c.check()
}

// check returns an error if the cell's variations cannot be measured together.
func (c *cell) check() error {
	switch {
	case c.client != franzGo && c.workload != "produce":
		return fmt.Errorf("%s: only franz-go runs the workload %s; leave out %s", c.name, c.workload, c.client)
	case c.workload == "pipelined" && c.security == scramOverTLS:
		return fmt.Errorf("%s: the producers of pipelined cannot log in; leave out scram", c.name)
	case c.keys && strings.HasPrefix(c.workload, "group"):
		return fmt.Errorf("%s: the members' fetches would count as compaction; leave out compacted", c.name)
	case c.keys && c.workload == "cold", c.keys && !workloads[c.workload].writes:
		return fmt.Errorf("%s: compaction would remove the backlog of %s; leave out compacted", c.name, c.workload)
	case c.recordBytes > workloads[c.workload].largestRecord:
		return fmt.Errorf("%s: the records of %s would fill the disk; choose smaller ones", c.name, c.workload)
	}
	return nil
}

// sweep returns each variation alone, each client with each codec, and all guards together.
func sweep() []string {
	names := namesOf(variations())
	for _, client := range clients {
		for _, codec := range codecs[1:] {
			names = append(names, client+"+"+codec)
		}
	}
	return append(names, "lz4+to-zstd", "scram+acls+quotas")
}

// pairs returns random cells of two variations that the sweep lacks.
func pairs(seed uint64, count int) []string {
	singles := namesOf(variations())[1:] // the first is the base
	swept := sweep()

	var names []string
	for i, first := range singles {
		for _, second := range singles[i+1:] {
			name := first + "+" + second
			_, err := parseCell(name)
			if err == nil && !slices.Contains(swept, name) && !slices.Contains(swept, second+"+"+first) {
				names = append(names, name)
			}
		}
	}

	rand.New(rand.NewPCG(seed, 0)).Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	return names[:max(min(count, len(names)), 0)]
}

func namesOf(all []variation) []string {
	var names []string
	for _, v := range all {
		names = append(names, v.name)
	}
	return names
}
