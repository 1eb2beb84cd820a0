package main

import "path/filepath"

var copiesFile = peer{"dd and fsync", command("dd if=$lines bs=1M conv=fsync", prints(asLines, sameLines))}

var clusterRows = []row{
	{
		name: "cluster/mirror",
		ours: mirror,
		peer: kcatCopies,
	},
	{
		name: "cluster/compare",
		ours: compareClusters,
		peer: kcatConsumes,
	},
	{
		name: "backup/create",
		ours: func(t *trial) {
			t.measure(t.prepareBackup())
			t.restore()
			writesKeyed(t)
		},
		peer: copiesFile,
	},
	{
		name: "backup/restore",
		ours: func(t *trial) {
			t.prepareBackup()()
			t.measure(t.restore)
			prints(asLines, sameLines)(t)
		},
		peer: kcatCopies,
	},
}

// useSecondNode turns the trial to another cluster, which has the mirror service and a store. The first node has no store,
// because its uploads would disturb all other rows.
func (t *trial) useSecondNode() {
	if len(t.nodes) == 1 {
		t.must(t.startNode(t.ctx, secondBrokerPort, secondBrokerPort, []string{"klamm.services=mirror"},
			"--tier", filepath.Join(t.dir, "tier")))
	}
	t.node = t.nodes[1]
}

func mirror(t *trial) {
	t.useSecondNode()
	t.topic = t.fixture("topic")

	t.deleteAtEnd(t.topic)
	t.cleanUp(func() { t.run("klamm mirror delete $name --force --confirm $name") })

	create := t.prepare("klamm mirror create $name --topics $topic --standby=false -s bootstrap.servers=" + t.nodes[0].broker)
	t.measureUntil(create, func() bool {
		var copied int64
		ends, _ := t.admin.ListEndOffsets(t.ctx, t.topic) // the topic does not exist at first
		for _, end := range ends[t.topic] {
			copied += max(end.Offset, 0)
		}
		return copied >= int64(t.records)
	})

	writesKeyed(t)
}

// compareClusters is right if the command finds no difference in a copy, which its exit code says.
func compareClusters(t *trial) {
	t.useSecondNode()
	t.topic = t.fixture("topic")
	t.run("klamm topic import $new --file $binaryExport")

	command("klamm cluster compare $topic --to-brokers "+t.nodes[0].broker, writesKeyed)(t)
}

// prepareBackup fills the trial's topic, and returns a function that uploads all of it as a restore point.
func (t *trial) prepareBackup() (run func()) {
	t.useSecondNode()
	t.run(`klamm produce $new --file $keyed -f %k\t%v\n`)

	return t.prepare("klamm backup create --full --name $name")
}

// restore brings the topic back under a new name, which becomes the trial's topic, and consumes it.
func (t *trial) restore() {
	t.topic += "_restored"
	t.deleteAtEnd(t.topic)

	t.run("klamm topic restore $name --at $name --wait --as", t.topic)
	t.run("klamm consume -o start:end", t.topic)
}
