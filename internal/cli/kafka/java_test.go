package kafka

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/txtar"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/security/acl"
)

// casesDir has the command lines, in cases and cluster-cases, and the output of Java's tools for them, in golden.txtar and cluster.txtar.
const casesDir = "../../../interop/clients/kafka-tools/"

// The environment variables of the comparisons: the class path of Java's tools, to run them as well; whether
// to save their output; another broker than the one in this process, as klamm=HOST:PORT or kafka=HOST:PORT; and
// another cluster of three, as KIND=BROKER,BROKER,BROKER/CONTROLLER,CONTROLLER,CONTROLLER/FILE, with node 3's properties file.
const (
	javaTools    = "KLAMM_JAVA_TOOLS"
	recordJava   = "KLAMM_RECORD_JAVA_TOOLS"
	otherBroker  = "KLAMM_TEST_BROKER"
	otherCluster = "KLAMM_TEST_CLUSTER"
)

// toolCase is one command line of the comparison.
type toolCase struct {
	name, tool string
	tags, args []string
	stdin      string
	file       string
}

// is reports whether a case has a tag.
func (c toolCase) is(tag string) bool { return slices.Contains(c.tags, tag) }

// printed is the result of a command line.
type printed struct {
	exit     string
	out, err string
}

// javaClasses are the classes of Java's tools.
func javaClasses() map[string]string {
	return map[string]string{
		"kafka-topics": "org.apache.kafka.tools.TopicCommand", "kafka-console-producer": "org.apache.kafka.tools.ConsoleProducer",
		"kafka-console-consumer": "org.apache.kafka.tools.consumer.ConsoleConsumer", "kafka-consumer-groups": "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
		"kafka-share-groups":      "org.apache.kafka.tools.consumer.group.ShareGroupCommand",
		"kafka-delegation-tokens": "org.apache.kafka.tools.DelegationTokenCommand",
		"kafka-acls":              "org.apache.kafka.tools.AclCommand", "kafka-configs": "kafka.admin.ConfigCommand", "kafka-get-offsets": "org.apache.kafka.tools.GetOffsetShell",
		"kafka-delete-records": "org.apache.kafka.tools.DeleteRecordsCommand", "kafka-log-dirs": "org.apache.kafka.tools.LogDirsCommand",
		"kafka-broker-api-versions": "org.apache.kafka.tools.BrokerApiVersionsCommand", "kafka-dump-log": "org.apache.kafka.tools.DumpLogSegments",
		"kafka-reassign-partitions": "org.apache.kafka.tools.reassign.ReassignPartitionsCommand", "kafka-leader-election": "org.apache.kafka.tools.LeaderElectionCommand",
		"kafka-metadata-quorum": "org.apache.kafka.tools.MetadataQuorumCommand", "kafka-features": "org.apache.kafka.tools.FeatureCommand", "kafka-cluster": "org.apache.kafka.tools.ClusterTool",
		"kafka-transactions":       "org.apache.kafka.tools.TransactionsCommand",
		"kafka-producer-perf-test": "org.apache.kafka.tools.ProducerPerformance", "kafka-consumer-perf-test": "org.apache.kafka.tools.ConsumerPerformance",
	}
}

// readCases reads a file with command lines.
func readCases(t *testing.T, file string) (cases []toolCase) {
	b, err := os.ReadFile(casesDir + file)
	if err != nil {
		t.Fatal(err)
	}
	for i, line := range strings.Split(string(b), "\n") {
		line = strings.ReplaceAll(line, `\t`, "\t")
		switch {
		case line == "" || line[0] == '#':
		case line[0] == '<':
			cases[len(cases)-1].stdin += strings.TrimPrefix(line[1:], " ") + "\n"
		case line[0] == '>':
			cases[len(cases)-1].file += strings.TrimPrefix(line[1:], " ") + "\n"
		default:
			head, command, ok := strings.Cut(line, " = ")
			words := splitWords(command)
			if !ok || len(words) == 0 {
				t.Fatalf("%s:%d: not of the form NAME [TAG]... = TOOL ARG...", file, i+1)
			}
			h := strings.Fields(head)
			cases = append(cases, toolCase{name: h[0], tags: h[1:], tool: words[0], args: words[1:]})
		}
	}
	return cases
}

// splitWords splits at spaces outside single quotes.
func splitWords(s string) (words []string) {
	for _, m := range regexp.MustCompile(`(?:'[^']*'|[^ ])+`).FindAllString(s, -1) {
		words = append(words, strings.ReplaceAll(m, "'", ""))
	}
	return words
}

// on returns the case for one side, k (klamm) or j (Java), with its file in dir. more are further placeholders and their values.
func (c toolCase) on(t *testing.T, side, broker, dir string, more ...string) toolCase {
	mine := strings.NewReplacer(append([]string{"kt-S-", "kt-" + side + "-", "BROKER", broker, "SEGMENTS", filepath.Join(dir, "segments")}, more...)...)
	c.args = slices.Clone(c.args)
	for i, a := range c.args {
		c.args[i] = mine.Replace(a)
		if a == "@FILE" {
			c.args[i] = filepath.Join(dir, c.name+".file")
			if err := os.WriteFile(c.args[i], []byte(mine.Replace(c.file)), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	if !c.is("bare") {
		c.args = append([]string{"--bootstrap-server", broker}, c.args...)
	}
	c.stdin = mine.Replace(c.stdin)
	return c
}

// underWay is what is printed about a move, a commit or a throttle that goes on, or by a broker that has not heard yet that it has ended.
var underWay = regexp.MustCompile("in progress|but replica set is|PrepareCommit|throttled.replicas=")

// run runs a case in this process.
func (c toolCase) run(t *testing.T) printed {
	for begun := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		var out, text bytes.Buffer
		a := &app.App{In: strings.NewReader(c.stdin), Out: &out, Err: &text, Env: func(string) string { return "" }}
		exit := apptest.RunApp(t, a, Commands, "", append([]string{c.tool}, c.args...)...)
		if !c.is("done") || !underWay.MatchString(out.String()) || time.Since(begun) > 3*time.Minute {
			return printed{fmt.Sprint(exit), out.String(), text.String()}
		}
	}
}

// runJava runs cases with Java's tools, all in one virtual machine.
func runJava(t *testing.T, classPath string, cases []toolCase) map[string]printed {
	dir := t.TempDir()
	var jobs strings.Builder
	for _, c := range cases {
		fmt.Fprintf(&jobs, "case %s\nclass %s\n", c.name, javaClasses()[c.tool])
		for _, a := range c.args {
			fmt.Fprintf(&jobs, "arg %s\n", a)
		}
		if c.stdin != "" {
			in := filepath.Join(dir, c.name+".in")
			if err := os.WriteFile(in, []byte(c.stdin), 0o600); err != nil {
				t.Fatal(err)
			}
			fmt.Fprintf(&jobs, "in %s\n", in)
		}
		if c.is("done") {
			jobs.WriteString("done\n")
		}
		jobs.WriteString("run\n")
	}
	if err := os.WriteFile(filepath.Join(dir, "jobs"), []byte(jobs.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 9*time.Minute)
	defer cancel()
	java := exec.CommandContext(ctx, "java", "-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=off", "-cp", classPath, casesDir+"Driver.java", filepath.Join(dir, "jobs"), dir)
	if b, err := java.CombinedOutput(); err != nil {
		t.Fatalf("the driver of Java's tools: %v\n%s", err, b)
	}
	all := map[string]printed{}
	for _, c := range cases {
		read := func(ext string) string {
			b, err := os.ReadFile(filepath.Join(dir, c.name+ext))
			if err != nil {
				t.Fatal(err)
			}
			return string(b)
		}
		all[c.name] = printed{read(".exit"), read(".out"), read(".err")}
	}
	return all
}

// replacement is a rule for differences that the comparison ignores.
type replacement struct {
	re *regexp.Regexp
	by string
}

// normal returns the result of a command line without the parts that differ between runs: the side's names, ids, ports,
// Java's stack traces. It reduces the options after an error to their names.
func (c toolCase) normal(p printed, broker string) string {
	rules := []replacement{
		{regexp.MustCompile(`kt-[jk]-`), "kt-S-"},
		{regexp.MustCompile(regexp.QuoteMeta(broker)), "BROKER"},
		{regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}`), "UUID"},
		{regexp.MustCompile(`TopicId: [-_0-9A-Za-z]{22}\t`), "TopicId: ID\t"},
		{regexp.MustCompile(`CreateTime:1[0-9]{12}\b`), "CreateTime:NOW"},
		{regexp.MustCompile(`"logDir":"[^"]*"`), `"logDir":"DIR"`},
		{regexp.MustCompile(`"log_dirs":\[[^]]*\]`), `"log_dirs":[DIRS]`},
		{regexp.MustCompile(`(Cluster ID: |ClusterId: +|with directory id |"directoryId": "|(?m:^)\d+ *\t)[-_0-9A-Za-z]{22}`), "${1}ID"},
		{regexp.MustCompile(`"size":[0-9]+`), `"size":N`},
		{regexp.MustCompile(`(MaxFollowerLagTimeMs: +)-1\b`), "${1}0"}, // a follower that has not caught up yet
		{regexp.MustCompile(`\[usable: [0-9]+\]`), "[usable: N]"},
		{regexp.MustCompile(`\bLocal controller [0-9]+ `), "Local controller N "},
		{regexp.MustCompile(`(?m)^(\t\w+\(\d+\): .*),$`), "$1"},
		{regexp.MustCompile(`/[^ ]*/((?:[-a-z]+\.file|[0-9]{20}\.[a-z]+)\b)`), "$1"},
		{regexp.MustCompile(`(?m)^Exception in thread "main" (?:[a-z]\w*(?:\.\w+)*\.\w+: )?`), ""},
		{regexp.MustCompile(`(?m)^(\tat |Caused by: |\t\.\.\. |\t?Suppressed: ).*\n`), ""},
	}
	stacks := regexp.MustCompile(`^(?:[a-z]\w*\.)+[A-Z]\w*(?:Exception|Error)\b(: .*)?$`)
	clean := func(s string) []string {
		s = strings.ReplaceAll(s, "\r\n", "\n")
		for _, r := range rules {
			s = r.re.ReplaceAllString(s, r.by)
		}
		lines := strings.Split(strings.TrimSuffix(s, "\n"), "\n")
		return slices.DeleteFunc(lines, func(l string) bool {
			return strings.HasPrefix(l, "console-consumer-") || strings.HasPrefix(l, "perf-consumer-")
		})
	}
	out, text := clean(p.out), optionNames(clean(p.err))
	for i := 1; i < len(out); i++ { // a tool that prints its stack traces among its data
		if strings.HasPrefix(out[i-1], "Error: ") && stacks.MatchString(out[i]) {
			out = out[:i]
		}
	}
	if c.is("loose") {
		for i, l := range out {
			out[i] = strings.Join(strings.Fields(l), " ")
		}
	}
	if c.is("sorted") {
		slices.Sort(out)
	}
	if c.is("perf") {
		number := regexp.MustCompile(`[0-9]+(\.[0-9]+)?|NaN|Infinity`)
		for i, l := range out {
			out[i] = number.ReplaceAllString(l, "N")
		}
	}
	unordered := regexp.MustCompile(`(\tIsr: )([0-9,]+)`)
	if c.is("placed") {
		unordered = regexp.MustCompile(`("replicas":\[)([0-9,]+)`)
	}
	for i, l := range out {
		out[i] = unordered.ReplaceAllStringFunc(l, func(s string) string {
			m := unordered.FindStringSubmatch(s)
			ids := strings.Split(m[2], ",")
			slices.Sort(ids)
			return m[1] + strings.Join(ids, ",")
		})
	}
	for i, l := range out {
		if strings.HasPrefix(l, `{"brokers":`) {
			partition := regexp.MustCompile(`\{"partition":[^}]*\}`)
			all := partition.FindAllString(l, -1)
			slices.Sort(all)
			out[i] = partition.ReplaceAllStringFunc(l, func(string) string { first := all[0]; all = all[1:]; return first })
		}
		if head, configs, ok := strings.Cut(l, "\tConfigs: "); ok {
			all := strings.Split(configs, ",")
			slices.Sort(all)
			all = slices.DeleteFunc(all, func(c string) bool { return c == "min.insync.replicas=1" }) // Kafka sets it for all brokers if replicas can be eligible leaders
			out[i] = head + "\tConfigs: " + strings.Join(all, ",")
		}
	}
	if len(text) > 1 && text[1] == "java.util.concurrent.ExecutionException: "+text[0] { // the error, and then its stack trace
		text = text[:1]
	}
	text = slices.DeleteFunc(text, func(l string) bool {
		return l == "" || strings.HasPrefix(l, "usage: ") || strings.HasPrefix(l, "       ") || stacks.MatchString(l) && (len(text) > 1 || strings.Contains(p.out, "Error"))
	})
	for i, l := range text {
		if stacks.MatchString(l) { // an exception is the only line of the error, so its message counts
			_, text[i], _ = strings.Cut(l, ": ")
		}
	}
	if c.is("wrapped") { // the parser of some tools breaks lines and widens spaces
		text = []string{strings.ReplaceAll(strings.Join(strings.Fields(strings.Join(text, " ")), " "), "-- ", "--")}
	}
	return fmt.Sprintf("exit %s\n%s\n%s", p.exit, prefixed("out", out), prefixed("err", text))
}

// optionNames reduces the options after an error to their names.
func optionNames(lines []string) []string {
	i := slices.IndexFunc(lines, regexp.MustCompile(`^Option +(\(.*\) +)?Description *$`).MatchString)
	if i < 0 {
		return lines
	}
	var names []string
	for _, l := range lines[i:] {
		if f := strings.Fields(strings.TrimPrefix(l, "* ")); len(f) > 0 && strings.HasPrefix(l, "--") {
			names = append(names, f[0])
		}
	}
	slices.Sort(names)
	return append(lines[:i:i], "options: "+strings.Join(names, " "))
}

// prefixed puts a prefix before each line.
func prefixed(what string, lines []string) string {
	var b strings.Builder
	for _, l := range lines {
		fmt.Fprintf(&b, "%s|%s\n", what, l)
	}
	return strings.TrimSuffix(b.String(), "\n")
}

// mine removes the other side's items from a list.
func mine(p printed, side string) printed {
	other := "kt-" + map[string]string{"j": "k", "k": "j"}[side] + "-"
	var b strings.Builder
	for l := range strings.Lines(p.out) {
		if !strings.HasPrefix(l, other) {
			b.WriteString(l)
		}
	}
	p.out = b.String()
	return p
}

// acceptance is an intended difference.
type acceptance struct {
	name string
	re   *regexp.Regexp
}

// readAccepted reads the intended differences.
func readAccepted(t *testing.T) (all []acceptance) {
	b, err := os.ReadFile(casesDir + "accepted")
	if err != nil {
		t.Fatal(err)
	}
	for i, l := range strings.Split(string(b), "\n") {
		if l == "" || l[0] == '#' {
			continue
		}
		rule, reason, ok := strings.Cut(l, "  # ")
		name, re, ok2 := strings.Cut(rule, " ")
		if !ok || !ok2 || reason == "" {
			t.Fatalf("accepted:%d: not of the form NAME REGEX  # reason", i+1)
		}
		all = append(all, acceptance{name, regexp.MustCompile(re)})
	}
	return all
}

// without removes the accepted lines of a case.
func without(accepted []acceptance, name, text string) []string {
	return slices.DeleteFunc(strings.Split(text, "\n"), func(l string) bool {
		return l == "" || slices.ContainsFunc(accepted, func(a acceptance) bool {
			ok, _ := path.Match(a.name, name)
			return ok && a.re.MatchString(l)
		})
	})
}

// difference returns the first line in which two texts differ, or "".
func difference(java, klamm []string) string {
	for i := range max(len(java), len(klamm)) {
		at := func(l []string) string {
			if i < len(l) {
				return l[i]
			}
			return "nothing more"
		}
		if at(java) != at(klamm) {
			return fmt.Sprintf("java %q, klamm %q", at(java), at(klamm))
		}
	}
	return ""
}

// TestTheToolsPrintWhatJavasPrint runs every case with klamm's tools and compares the output with that of Java's tools:
// from a new run if their class path is set, otherwise as saved.
func TestTheToolsPrintWhatJavasPrint(t *testing.T) {
	kind, broker, other := strings.Cut(os.Getenv(otherBroker), "=")
	classPath := os.Getenv(javaTools)
	if !other {
		kind, broker = "klamm", apptest.Broker(t, "group.initial.rebalance.delay.ms=0", "num.partitions=4", "authorizer.class.name="+acl.StandardAuthorizer, "super.users=User:ANONYMOUS")
	} else if classPath == "" {
		t.Skip("what is kept was printed for a broker in this process")
	}
	t.Logf("broker: %s at %s", kind, broker)
	sides := []string{"k"}
	if classPath != "" {
		sides = append(sides, "j")
	}
	prepare(t, broker, sides)
	cases, accepted := readCases(t, "cases"), readAccepted(t)
	dir := t.TempDir()
	segments(t, filepath.Join(dir, "segments"))
	java := map[string]string{}
	if classPath != "" {
		var jobs []toolCase
		for _, c := range cases {
			jobs = append(jobs, c.on(t, "j", broker, dir))
		}
		begun := time.Now()
		for name, p := range runJava(t, classPath, jobs) {
			i := slices.IndexFunc(cases, func(c toolCase) bool { return c.name == name })
			java[name] = cases[i].normal(mine(p, "j"), broker)
		}
		t.Logf("Java's tools took %s", time.Since(begun).Round(time.Millisecond))
	} else {
		for _, f := range readGolden(t, "golden.txtar").Files {
			java[f.Name] = strings.TrimSuffix(string(f.Data), "\n")
		}
	}
	if os.Getenv(recordJava) != "" {
		writeGolden(t, "golden.txtar", "What Apache Kafka's tools print for the command lines of cases, but for ids, times and stack traces.\nWritten by the suite kafka-tools with KLAMM_RECORD_JAVA_TOOLS=yes.\n", cases, java)
	}
	for _, c := range cases {
		if classPath == "" && c.is("live") {
			continue
		}
		got := c.normal(mine(c.on(t, "k", broker, dir).run(t), "k"), broker)
		want, ok := java[c.name]
		if !ok {
			t.Errorf("%s: nothing is kept of Java's; record it", c.name)
			continue
		}
		if d := difference(without(accepted, c.name, want), without(accepted, c.name, got)); d != "" {
			t.Errorf("%s: %s\n--- java\n%s\n--- klamm\n%s", c.name, d, want, got)
			if classPath != "" {
				fmt.Printf("FAIL %s: %s\n", c.name, d)
			}
		} else if classPath != "" {
			fmt.Printf("ok %s\n", c.name)
		}
	}
}

// readGolden reads the saved output of Java's tools.
func readGolden(t *testing.T, file string) *txtar.Archive {
	ar, err := txtar.ParseFile(casesDir + file)
	if err != nil {
		t.Fatal(err)
	}
	return ar
}

// writeGolden saves the output of Java's tools.
func writeGolden(t *testing.T, file, about string, cases []toolCase, java map[string]string) {
	ar := &txtar.Archive{Comment: []byte(about)}
	for _, c := range cases {
		if !c.is("live") {
			ar.Files = append(ar.Files, txtar.File{Name: c.name, Data: []byte(java[c.name] + "\n")})
		}
	}
	if err := os.WriteFile(casesDir+file, txtar.Format(ar), 0o644); err != nil {
		t.Fatal(err)
	}
}

// prepare creates the topics and groups that the cases need, for each side, and deletes those of
// earlier runs, now and at the end. kt-S-classic has a member until the end.
func prepare(t *testing.T, broker string, sides []string) {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	client := func(opts ...kgo.Opt) *kgo.Client {
		cl, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(broker), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(10 * time.Millisecond)}, opts...)...)
		if err != nil {
			t.Fatal(err)
		}
		return cl
	}
	cl := client()
	t.Cleanup(cl.Close)
	adm := kadm.NewClient(cl)
	clean := func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		groups, err := adm.ListGroups(ctx)
		if err == nil {
			adm.DeleteGroups(ctx, slices.DeleteFunc(groups.Groups(), func(g string) bool { return !strings.HasPrefix(g, "kt-") })...)
		}
		topics, err := adm.ListTopics(ctx)
		if err == nil {
			adm.DeleteTopics(ctx, slices.DeleteFunc(topics.Names(), func(n string) bool { return !strings.HasPrefix(n, "kt-") })...)
		}
	}
	clean()
	t.Cleanup(clean)
	for _, s := range sides {
		name := func(n string) string { return "kt-" + s + "-" + n }
		kept := map[string]*string{"retention.ms": kadm.StringPtr("-1")}
		for topic, partitions := range map[string]int32{"live": 2, "in": 3, "longs": 1} {
			if _, err := adm.CreateTopic(ctx, partitions, 1, kept, name(topic)); err != nil {
				t.Fatal(err)
			}
		}
		var recs []*kgo.Record
		for i := range 6 {
			recs = append(recs, &kgo.Record{Topic: name("live"), Partition: int32(i % 2), Value: fmt.Appendf(nil, "live %d", i)})
		}
		for i := range 5 {
			r := &kgo.Record{Topic: name("in"), Partition: int32(i % 3), Value: fmt.Appendf(nil, "value %d", i), Timestamp: time.UnixMilli(1767225600000 + int64(i)*1000)}
			if i != 2 {
				r.Key = fmt.Appendf(nil, "key %d", i)
			}
			if i == 3 {
				r.Value = nil
			}
			for h := range i % 3 {
				r.Headers = append(r.Headers, kgo.RecordHeader{Key: fmt.Sprintf("h%d", h), Value: fmt.Appendf(nil, "v%d", i)})
			}
			recs = append(recs, r)
		}
		for _, n := range []uint64{7, 1 << 40} {
			recs = append(recs, &kgo.Record{Topic: name("longs"), Value: binary.BigEndian.AppendUint64(nil, n)})
		}
		if err := cl.ProduceSync(ctx, recs...).FirstErr(); err != nil {
			t.Fatal(err)
		}
		idle := kadm.Offsets{}
		idle.AddOffset(name("live"), 0, 2, -1)
		idle.AddOffset(name("live"), 1, 2, -1)
		if err := adm.CommitAllOffsets(ctx, name("idle"), idle); err != nil {
			t.Fatal(err)
		}
		if err := beginTransaction(ctx, cl, name("open")); err != nil {
			t.Fatal(err)
		}
		joined := make(chan struct{})
		member := client(kgo.ClientID("member"), kgo.ConsumerGroup(name("classic")), kgo.ConsumeTopics(name("live")), kgo.Balancers(kgo.RangeBalancer()),
			kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, a map[string][]int32) {
				if len(a) > 0 {
					close(joined)
				}
			}), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit())
		t.Cleanup(member.Close)
		for n := 0; n < 6; {
			f := member.PollFetches(ctx)
			if err := f.Err0(); err != nil {
				t.Fatal(err)
			}
			n += f.NumRecords()
		}
		<-joined
		if err := member.CommitUncommittedOffsets(ctx); err != nil {
			t.Fatal(err)
		}
	}
}

// beginTransaction opens a transaction of a transactional id, which has offsets of a group with the same name.
func beginTransaction(ctx context.Context, cl *kgo.Client, id string) error {
	init := kmsg.NewPtrInitProducerIDRequest()
	init.TransactionalID, init.TransactionTimeoutMillis = &id, 600_000
	producer, err := init.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	add := kmsg.NewPtrAddOffsetsToTxnRequest()
	add.TransactionalID, add.Group, add.ProducerID, add.ProducerEpoch = id, id, producer.ProducerID, producer.ProducerEpoch
	resp, err := add.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	return cmp.Or(kerr.ErrorForCode(producer.ErrorCode), kerr.ErrorForCode(resp.ErrorCode))
}
