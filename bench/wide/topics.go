package main

import (
	"bytes"
	"fmt"
	"maps"
	"path/filepath"
)

const (
	// A twentieth of the records have grepText, and a tenth match grepPattern.
	grepText    = `"quantity":7,`
	grepPattern = `"quantity":1?7,.*[0-9]`

	sampleSize = 50
)

var (
	exportsJSON   = command("klamm topic export $topic", prints(inField("value", asLines), sameLines))
	exportsBinary = command("klamm topic export $topic --binary --file $dir/export", func(t *trial) {
		t.run("klamm topic import $new --file $dir/export")
		writesKeyed(t)
	})
)

var topicRows = []row{
	{
		name: "topic/export",
		ours: exportsJSON,
		peer: kcatConsumesJSON,
	},
	{
		name: "topic/export-binary",
		ours: exportsBinary,
		peer: kcatConsumes,
	},
	{
		name: "topic/import", target: 2,
		ours: command("klamm topic import $new --file $export", writesKeyed),
		peer: peer{"topic export", exportsJSON},
	},
	{
		name: "topic/import-binary",
		ours: command("klamm topic import $new --file $binaryExport", writesKeyed),
		peer: peer{"topic export --binary", exportsBinary},
	},
	{
		name: "topic/replay",
		ours: command("klamm topic replay $topic $new", writesKeyed),
		peer: kcatCopies,
	},
	grepRow("topic/grep", grepText, "-F "+grepText),
	grepRow("topic/grep-regex", "-e "+grepPattern, "-E "+grepPattern),
	grepRow("topic/grep-case", "-i NORTH", "-i NORTH"),
	{
		name: "topic/grep-cel",
		ours: command(`klamm topic grep $topic -f %v\n --cel json.amount>400.0`, prints(asJSON, nil)),
		peer: duckDBQuery("FROM $topic WHERE amount > 400"),
	},
	{
		name: "topic/count-by-key",
		ours: command("klamm topic count $topic --by key -o", prints(asJSON, nil), `template={"key":{{json .key}},"n":{{.records}}}`),
		peer: duckDBQuery("SELECT customer AS key, count(*) AS n FROM $topic GROUP BY customer"),
	},
	{
		name: "topic/sample",
		ours: command(fmt.Sprintf(`klamm topic sample $topic -f %%v\n -n %d`, sampleSize), printsSample),
		peer: peer{"shuf on the file", command(fmt.Sprintf("shuf -n %d $lines", sampleSize), printsSample)},
	},
	{
		name: "topic/get",
		ours: command("klamm topic get $topic $lastKey", prints(asLines, lastLine)),
		peer: grepsLastKey,
	},
	{
		name: "topic/erase",
		ours: erase,
		peer: peer{"grep -v on the file", command(`grep -v -F "$lastKey" $lines`, prints(asLines, nil))},
	},
	{
		name: "topic/log-dump",
		ours: dumpLog,
		peer: kcatConsumesJSON,
	},
}

var grepsLastKey = peer{"grep on the file",
	command("sh -c", prints(asLines, lastLine), `grep -F '"$lastKey"' $lines | tail -n 1`)}

func grepRow(name, ourArgs, grepArgs string) row {
	return row{
		name: name,
		ours: command(`klamm topic grep $topic -f %v\n `+ourArgs, prints(asLines, nil)),
		peer: peer{"grep on the file", command("grep "+grepArgs+" $lines", prints(asLines, nil))},
	}
}

// printsSample checks that the output has different lines of the input.
func printsSample(t *trial) {
	sample := map[string]bool{}
	for line := range bytes.Lines(t.readFile(t.output())) {
		sample[string(line)] = true
	}

	foreign := maps.Clone(sample)
	for line := range bytes.Lines(t.readFile(t.fixture("lines"))) {
		delete(foreign, string(line))
	}

	if len(sample) != min(sampleSize, t.records) || len(foreign) > 0 {
		t.must(fmt.Errorf("wrong result: %d different records, and %d of them are not in the input", len(sample), len(foreign)))
	}
}

// erase times the erasure of one key until no disk has its records.
func erase(t *trial) {
	t.run(`klamm produce $new --file $keyed -f %k\t%v\n`)
	t.measure(t.prepare("klamm topic erase $new --key $lastKey --confirm $new --wait --timeout " + timeout.String()))

	// readTopic would wait for the last record, which is erased.
	t.run("kcat -C -b $broker -t $new -q -e")
	prints(asLines, nil)(t)
}

func dumpLog(t *trial) {
	segments, err := filepath.Glob(filepath.Join(t.dir, "node-0", t.fixture("topic")+"-*", "*.log"))
	t.must(err)

	command("klamm log dump -o jsonl", prints(inField("records", inField("value", asLines)), sameLines), segments...)(t)
}
