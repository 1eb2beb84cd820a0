package main

import (
	"bufio"
	"os"
	"path/filepath"
	"strings"
)

// fixture returns the path or the name of a form of the input, which it makes on first use.
func (t *trial) fixture(name string) string {
	if made, ok := t.fixtures[name]; ok {
		return made
	}

	// Fixtures are on the first node.
	defer func(own *node) { t.node = own }(t.node)
	t.node = t.nodes[0]

	made := t.input.name + "_" + strings.ToLower(name)
	switch name {
	case "topic":
		t.createTopic(made)
		t.run(`klamm produce --file $keyed -f %k\t%v\n`, made)

	case "unpartitioned":
		_, err := t.admin.CreateTopic(t.ctx, 1, 1, nil, made)
		t.must(err)
		t.run("klamm produce --file $lines", made)

	case "cluster":
		metadata, err := t.admin.BrokerMetadata(t.ctx)
		t.must(err)
		made = metadata.Cluster

	case "lastKey":
		for _, cells := range t.all() {
			made = cells[1]
		}

	case "customers":
		t.createTopic(made)
		t.run("klamm produce --file $customerLines", made)

	case "avro":
		t.createTopic(made)
		t.run("klamm schema create", made+"-value", "$avroSchema")
		t.run(`klamm produce --file $keyed -f %k\t%v\n --encode`, made)

	case "export":
		made = filepath.Join(t.dir, made)
		t.run("klamm topic export $topic --file", made)

	case "binaryExport":
		made = filepath.Join(t.dir, made)
		t.run("klamm topic export $topic --binary --file", made)

	case "table":
		t.createTable(made, primaryKey)
		t.copyInto(made)

	default:
		made = filepath.Join(t.dir, made)
		t.createFile(made, name)
	}

	t.fixtures[name] = made
	return made
}

func (t *trial) createFile(path, name string) {
	file, err := os.Create(path)
	t.must(err)
	defer file.Close()

	w := bufio.NewWriterSize(file, 1<<20)
	if !t.writeFile(w, name) {
		panic("wide: there is no fixture " + name)
	}
	t.must(w.Flush())
	t.must(file.Sync()) // or the kernel would write it during a measurement
}

// An expectation returns the digest that a result must have.
type expectation func(t *trial) digest

var (
	sameLines   = fileDigest("lines", asLines)
	sameKeyed   = fileDigest("keyed", asLines)
	sameFields  = fileDigest("csv", asCSV)
	sameScalars = fileDigest("scalarCSV", asCSV)
	lastLine    = fileDigest("one", asLines)
)

func fileDigest(fixture string, f format) expectation {
	return func(t *trial) digest {
		if _, ok := t.digests[fixture]; !ok {
			t.digests[fixture] = t.digest(f, t.readFile(t.fixture(fixture)))
		}
		return t.digests[fixture]
	}
}
