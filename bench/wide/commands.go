package main

const (
	kcatProduce = "kcat -P -b $broker -t $new"
	// kcatConsume stops at a count, because finding the end takes kcat half a second. With its default queue, it would
	// pause for a second whenever that is full.
	kcatConsume = "kcat -C -b $broker -q -o beginning -c $records " +
		"-X queued.min.messages=10000000 -X queued.max.messages.kbytes=2000000 -t $topic"
	consume = "klamm consume $topic -o start:end"
)

// These peers are also the floor for rows that have no closer one.
var (
	kcatProduces      = peer{"kcat -P", command(kcatProduce+" -l $lines", writes(asLines, sameLines))}
	kcatProducesKeyed = peer{"kcat -P -K", command(kcatProduce+` -K \t -l $keyed`, writesKeyed)}
	kcatConsumes      = peer{"kcat -C", command(kcatConsume, prints(asLines, sameLines))}
)

var exportsJSON = command("klamm topic export $topic", prints(inField("value", asLines), sameLines))

var commandRows = []row{
	{
		name: "produce/lines", target: 0.7,
		ours: command("klamm produce $new --file $lines", writes(asLines, sameLines)),
		peer: kcatProduces,
	},
	{
		name: "produce/keys", target: 0.7,
		ours: command(`klamm produce $new --file $keyed -f %k\t%v\n`, writesKeyed),
		peer: kcatProducesKeyed,
	},
	{
		name: "produce/one", target: 1,
		ours: command("klamm produce $new --file $one", writes(asLines, firstLine)),
		peer: peer{"kcat -P", command(kcatProduce+" -l $one", writes(asLines, firstLine))},
	},
	{
		name: "produce/csv", target: 1.5,
		ours: command("klamm produce $new --file $csv -f csv", writes(asJSON, sameFields)),
		peer: peer{"DuckDB, CSV to JSON", duckDB("FROM read_csv('$csv')", "FORMAT json", asJSON, sameFields)},
	},
	{
		name: "consume/lines",
		ours: command(consume, prints(asLines, sameLines)),
		peer: kcatConsumes,
	},
	{
		name: "consume/csv", target: 1.5,
		ours: command(consume+" -f csv", prints(asCSV, sameFields)),
		peer: peer{"DuckDB, JSON to CSV", duckDBToCSV},
	},
	{
		name: "topic/import", target: 2,
		ours: command("klamm topic import $new --file $export", writesKeyed),
		peer: peer{"topic export", exportsJSON},
	},
}
