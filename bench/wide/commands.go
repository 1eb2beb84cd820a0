package main

const (
	kcatProduce = "kcat -P -b $broker -t $new"
	kcatConsume = "kcat -C -b $broker " + kcatOptions + " -t $topic"
	// kcatOptions remove two pauses that would flatter Klamm: half a second when a fetch has only finished partitions, and
	// a second whenever the queue is full.
	kcatOptions = "-q -o beginning -c $records -X fetch.wait.max.ms=5 " +
		"-X queued.min.messages=10000000 -X queued.max.messages.kbytes=2000000"

	consume = "klamm consume $topic -o start:end"
)

// These peers are also the floor for rows that have no closer one.
var (
	kcatProduces      = peer{"kcat -P", command(kcatProduce+" -l $lines", writes(asLines, sameLines))}
	kcatProducesKeyed = peer{"kcat -P -K", command(kcatProduce+` -K \t -l $keyed`, writesKeyed)}
	kcatConsumes      = peer{"kcat -C", command(kcatConsume, prints(asLines, sameLines))}
	kcatConsumesJSON  = peer{"kcat -C -J", command(kcatConsume+" -J", prints(inField("payload", asLines), sameLines))}
	kcatCopies        = peer{"kcat -C into kcat -P", command("sh -c", writesKeyed, kcatConsume+` -K '\t' | `+kcatProduce+` -K '\t'`)}
)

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
		ours: command("klamm produce $new --file $one", writes(asLines, lastLine)),
		peer: peer{"kcat -P", command(kcatProduce+" -l $one", writes(asLines, lastLine))},
	},
	{
		name: "produce/csv", target: 1.5,
		ours: command("klamm produce $new --file $csv -f csv", writes(asJSON, sameFields)),
		peer: peer{"DuckDB, CSV to JSON", duckDB("FROM read_csv('$csv')", "FORMAT json", asJSON, sameFields)},
	},
	{
		name: "produce/array",
		ours: command("klamm produce $new --file $array -f array", writes(asLines, sameLines)),
		peer: peer{"DuckDB, array to lines", duckDB("FROM read_json('$array')", "FORMAT json", asJSON, sameFields)},
	},
	{
		name: "produce/json",
		ours: command("klamm produce $new --file $export -f json", writesKeyed),
		peer: kcatProducesKeyed,
	},
	{
		name: "produce/avro",
		ours: produceAvro,
		peer: duckDBToParquet,
	},
	{
		name: "produce/kafka-console",
		ours: command("klamm kafka-console-producer --bootstrap-server $broker --topic $new <$lines", writes(asLines, sameLines)),
		peer: kcatProduces,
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
		name: "consume/keys",
		ours: command(consume+` -f %k\t%v\n`, prints(asLines, sameKeyed)),
		peer: peer{"kcat -C -K", command(kcatConsume+` -K \t`, prints(asLines, sameKeyed))},
	},
	{
		name: "consume/json",
		ours: command(consume+" -f json", prints(inField("value", asLines), sameLines)),
		peer: kcatConsumesJSON,
	},
	{
		name: "consume/spreadsheet",
		ours: command(consume+" -f spreadsheet", prints(inColumn("value", asLines), sameLines)),
		peer: kcatConsumesJSON,
	},
	{
		name: "consume/avro",
		ours: command("klamm consume $avro -o start:end --decode", prints(asJSON, sameFields)),
		peer: duckDBToJSON,
	},
	{
		name: "consume/latest",
		ours: command("klamm consume $topic --latest", prints(asJSON, nil)),
		peer: duckDBQuery(latestQuery),
	},
	{
		name: "consume/group",
		ours: command("klamm consume $topic -o start -n $records -g $name", prints(asLines, sameLines)),
		peer: peer{"kcat -G", command("kcat -b $broker "+kcatOptions+" -G $name $topic", prints(asLines, sameLines))},
	},
	{
		name: "consume/kafka-console",
		ours: command("klamm kafka-console-consumer --bootstrap-server $broker --topic $topic --from-beginning "+
			"--max-messages $records", prints(asLines, sameLines)),
		peer: kcatConsumes,
	},
}

func produceAvro(t *trial) {
	t.run("klamm schema create $name-value $avroSchema")
	t.measure(t.prepare("klamm produce $new --file $lines --encode"))

	t.run("klamm consume $new -o start:end --decode")
	prints(asJSON, sameFields)(t)
}
