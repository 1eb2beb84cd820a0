package main

var queueRows = []row{
	{
		name: "queue/send",
		ours: sendJobs(""),
		peer: kcatProduces,
	},
	{
		name: "queue/send-dedup",
		ours: sendJobs("--id-field id", "--dedup", "1h"),
		peer: kcatProduces,
	},
	{
		name: "queue/consume",
		ours: takeJobs("klamm consume $name --share $name -n $records"),
		peer: kcatConsumes,
	},
	{
		name: "queue/work", maxRecords: 500,
		ours: takeJobs("klamm queue work $name -n $records -- cat"),
		peer: peer{"xargs, a process for each", command(`xargs -d \n -n 1 -a $lines echo`, prints(asLines, sameLines))},
	},
	{
		name: "queue/delay",
		ours: delay,
		peer: kcatCopies,
	},
}

func sendJobs(sendFlags string, queueFlags ...string) func(*trial) {
	return func(t *trial) {
		t.createQueue(queueFlags...)
		command("klamm queue send $name --file $lines "+sendFlags, writes(asLines, sameLines))(t)
	}
}

// takeJobs returns a side that times a command which prints the jobs of a full queue.
func takeJobs(line string) func(*trial) {
	return func(t *trial) {
		t.createQueue()
		t.run("klamm queue send $name --file $lines")
		command(line, prints(asLines, sameLines))(t)
	}
}

func (t *trial) createQueue(flags ...string) {
	t.run("klamm queue create $name", flags...)
	t.cleanUp(func() { t.run("klamm queue delete $name --confirm $name") })
}

// delay times records that are due at once, from their producer through the scheduler into their target.
func delay(t *trial) {
	t.run("klamm topic create $name.later -c klamm.delay.target=$new")
	t.deleteAtEnd(t.name + ".later")

	t.measureUntil(t.prepare(`klamm produce $name.later --file $keyed -f %k\t%v\n --delay 1ms`), t.watchTopic())
	writesKeyed(t)
}
