package controller

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// TestDecisions runs the scripts in testdata. Each line of a command's input is one
// element of its request; the output is the response and what became of the image. Then the brokers that are not
// fenced report on their replicas, and the output has what the controller makes of each report.
func TestDecisions(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		c := newCluster(t, 1)
		incarnation := byte(0)
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			c.t = t
			out := new(strings.Builder)
			before := c.img
			switch d.Cmd {
			case "register": // register 1 rack=a serving clean same dirs=200,201
				c.dirs = []int32{200}
				if d.HasArg("dirs") {
					list := ""
					d.ScanArgs(t, "dirs", &list)
					c.dirs = ids(list)
				}
				id := number(d.CmdArgs[0].Key)
				rack, previous := "", int64(-1)
				if d.HasArg("rack") {
					d.ScanArgs(t, "rack", &rack)
				}
				if d.HasArg("clean") {
					previous = c.img.Broker(id).Epoch
				}
				if !d.HasArg("same") {
					incarnation++
				}
				if !d.HasArg("same") && !d.HasArg("clean") {
					c.logs.crash(id)
				}
				r := c.register(id, incarnation, previous, d.HasArg("serving"), rack)
				fmt.Fprintf(out, "%v\n", codeOf(r.ErrorCode))
			case "foreign": // a broker with an id that is taken and directories of its own
				features := supported()
				for i := range features {
					if features[i].Name == metadata.VersionFeature {
						features[i].MaxSupportedVersion = int16(number(d.CmdArgs[2].Key))
					}
				}
				r := c.ask(&wire.BrokerRegistrationRequest{BrokerId: number(d.CmdArgs[0].Key), ClusterId: d.CmdArgs[1].Key, LogDirs: []wire.UUID{{1, 1, 1}}, Features: features}).(*wire.BrokerRegistrationResponse)
				fmt.Fprintf(out, "%v\n", codeOf(r.ErrorCode))
			case "heartbeat": // heartbeat 1 fence shutdown offline=201 full=200 cordoned=200
				id := number(d.CmdArgs[0].Key)
				for arg, to := range map[string]*[]wire.UUID{"offline": &c.offline, "full": &c.full, "cordoned": &c.cordoned} {
					if *to = nil; d.HasArg(arg) {
						dir := ""
						d.ScanArgs(t, arg, &dir)
						*to = directoriesOf(id, ids(dir))
					}
				}
				r := c.heartbeat(id, d.HasArg("fence"), d.HasArg("shutdown"))
				fmt.Fprintf(out, "%v fenced=%v shutdown=%v\n", codeOf(r.ErrorCode), r.IsFenced, r.ShouldShutDown)
			case "pass": // pass 10s
				after, err := time.ParseDuration(d.CmdArgs[0].Key)
				if err != nil {
					t.Fatal(err)
				}
				c.env.Now = c.env.Now.Add(after)
				fmt.Fprintf(out, "fenced %v\n", c.expire())
			case "lose", "find": // lose 1,2: what the failure detector says
				var found []Health
				for _, id := range ids(d.CmdArgs[0].Key) {
					found = append(found, Health{Broker: id, Epoch: c.img.Broker(id).Epoch, Alive: d.Cmd == "find"})
				}
				c.decide(Observe(found))
			case "upkeep": // upkeep 10s: what the controller does by itself after that time
				after, err := time.ParseDuration(d.CmdArgs[0].Key)
				if err != nil {
					t.Fatal(err)
				}
				c.env.Now = c.env.Now.Add(after)
				c.step()
				recs, next := Upkeep(c.img, c.env)
				c.apply(recs)
				fmt.Fprintf(out, "more=%v\n", !next.IsZero())
			case "activate": // activate min.insync.replicas=2: a new controller with that file
				c.env.Static = map[string]string{}
				for _, a := range d.CmdArgs {
					c.env.Static[a.Key] = a.Vals[0]
				}
				c.step()
				c.env.Sessions.Reset(c.img, c.env.Now)
				c.apply(Activate(c.img, c.env))
			case "unregister":
				r := c.ask(&wire.UnregisterBrokerRequest{BrokerId: number(d.CmdArgs[0].Key)}).(*wire.UnregisterBrokerResponse)
				line(out, "", r.ErrorCode, r.ErrorMessage)
			case "defaults": // defaults partitions=3 delete=false limit=10
				if d.HasArg("partitions") {
					d.ScanArgs(t, "partitions", &c.env.Defaults.NumPartitions)
				}
				if d.HasArg("limit") {
					d.ScanArgs(t, "limit", &c.env.Defaults.MaxPartitionsPerRequest)
				}
				if d.HasArg("delete") {
					d.ScanArgs(t, "delete", &c.env.Defaults.DeleteTopicEnable)
				}
			case "create": // each line: name partitions factor [0:1,2] [key=value]
				req := &wire.CreateTopicsRequest{ValidateOnly: d.HasArg("validate")}
				for _, f := range lines(d.Input) {
					topic := wire.CreateTopicsRequestCreatableTopic{Name: strings.Trim(f[0], "'"), NumPartitions: number(f[1]), ReplicationFactor: int16(number(f[2]))}
					for _, x := range f[3:] {
						if k, v, ok := strings.Cut(x, "="); ok {
							topic.Configs = append(topic.Configs, wire.CreateTopicsRequestCreatableTopicConfig{Name: k, Value: value(v)})
							continue
						}
						p, list, _ := strings.Cut(x, ":")
						topic.Assignments = append(topic.Assignments, wire.CreateTopicsRequestCreatableReplicaAssignment{PartitionIndex: number(p), BrokerIds: ids(list)})
					}
					req.Topics = append(req.Topics, topic)
				}
				for _, r := range c.ask(req).(*wire.CreateTopicsResponse).Topics {
					if r.ErrorCode == 0 {
						fmt.Fprintf(out, "%s NONE partitions=%d factor=%d configs=%d", r.Name, r.NumPartitions, r.ReplicationFactor, len(r.Configs))
						for _, k := range r.Configs {
							if k.ConfigSource != int8(config.Default) {
								fmt.Fprintf(out, " %s=%s(%v)", k.Name, *k.Value, config.Source(k.ConfigSource))
							}
						}
						fmt.Fprintf(out, " id=%v\n", !r.TopicId.IsZero())
						continue
					}
					line(out, r.Name, r.ErrorCode, r.ErrorMessage)
				}
			case "delete": // each line: a name, or id:name, or both:name, or none
				version := int16(6)
				if d.HasArg("version") {
					d.ScanArgs(t, "version", &version)
				}
				req := &wire.DeleteTopicsRequest{}
				for _, f := range lines(d.Input) {
					s := wire.DeleteTopicsRequestDeleteTopicState{}
					how, name, ok := strings.Cut(f[0], ":")
					if !ok {
						s.Name, req.TopicNames = &f[0], append(req.TopicNames, f[0])
					} else if topic := c.img.Topic(name); topic != nil {
						s.TopicId = topic.ID
					} else if how != "none" {
						s.TopicId = wire.UUID{9}
					}
					if how == "both" {
						s.Name = &name
					}
					req.Topics = append(req.Topics, s)
				}
				for _, r := range c.askAs(Asker{Version: version}, req).(*wire.DeleteTopicsResponse).Responses {
					name := "-"
					if r.Name != nil {
						name = *r.Name
					}
					line(out, name, r.ErrorCode, r.ErrorMessage)
				}
			case "partitions": // each line: name count [1,2 3,1]
				req := &wire.CreatePartitionsRequest{ValidateOnly: d.HasArg("validate")}
				for _, f := range lines(d.Input) {
					topic := wire.CreatePartitionsRequestCreatePartitionsTopic{Name: f[0], Count: number(f[1])}
					for _, x := range f[2:] {
						topic.Assignments = append(topic.Assignments, wire.CreatePartitionsRequestCreatePartitionsAssignment{BrokerIds: ids(x)})
					}
					req.Topics = append(req.Topics, topic)
				}
				for _, r := range c.ask(req).(*wire.CreatePartitionsResponse).Results {
					line(out, r.Name, r.ErrorCode, r.ErrorMessage)
				}
			case "alter": // alter receiver=1; each line: type name op:key=value ...
				req := &wire.IncrementalAlterConfigsRequest{ValidateOnly: d.HasArg("validate")}
				receiver := int32(1)
				if d.HasArg("receiver") {
					d.ScanArgs(t, "receiver", &receiver)
				}
				for _, f := range lines(d.Input) {
					r := wire.IncrementalAlterConfigsRequestAlterConfigsResource{ResourceType: int8(number(f[0])), ResourceName: strings.Trim(f[1], "'")}
					for _, x := range f[2:] {
						op, kv, _ := strings.Cut(x, ":")
						k, v, ok := strings.Cut(kv, "=")
						a := wire.IncrementalAlterConfigsRequestAlterableConfig{Name: k, ConfigOperation: int8(slices.Index([]string{"set", "del", "add", "sub"}, op))}
						if ok {
							a.Value = value(v)
						}
						r.Configs = append(r.Configs, a)
					}
					req.Resources = append(req.Resources, r)
				}
				for _, r := range c.askAs(Asker{Version: 1, Broker: receiver}, req).(*wire.IncrementalAlterConfigsResponse).Responses {
					line(out, fmt.Sprintf("%d '%s'", r.ResourceType, r.ResourceName), r.ErrorCode, r.ErrorMessage)
				}
			case "replace": // the old AlterConfigs; each line: type name key=value ...
				req := &wire.AlterConfigsRequest{}
				for _, f := range lines(d.Input) {
					r := wire.AlterConfigsRequestAlterConfigsResource{ResourceType: int8(number(f[0])), ResourceName: strings.Trim(f[1], "'")}
					for _, x := range f[2:] {
						k, v, _ := strings.Cut(x, "=")
						r.Configs = append(r.Configs, wire.AlterConfigsRequestAlterableConfig{Name: k, Value: value(v)})
					}
					req.Resources = append(req.Resources, r)
				}
				for _, r := range c.ask(req).(*wire.AlterConfigsResponse).Responses {
					line(out, fmt.Sprintf("%d '%s'", r.ResourceType, r.ResourceName), r.ErrorCode, r.ErrorMessage)
				}
			case "reassign": // reassign keep; each line: topic partition 1,2,3 or null; keep refuses another replication factor
				req := &wire.AlterPartitionReassignmentsRequest{AllowReplicationFactorChange: !d.HasArg("keep")}
				for _, f := range lines(d.Input) {
					p := wire.AlterPartitionReassignmentsRequestReassignablePartition{PartitionIndex: number(f[1]), Replicas: []int32{}}
					if p.Replicas = append(p.Replicas, ids(strings.Trim(f[2], "nul'"))...); f[2] == "null" {
						p.Replicas = nil
					}
					req.Topics = append(req.Topics, wire.AlterPartitionReassignmentsRequestReassignableTopic{Name: f[0], Partitions: []wire.AlterPartitionReassignmentsRequestReassignablePartition{p}})
				}
				for _, topic := range c.ask(req).(*wire.AlterPartitionReassignmentsResponse).Responses {
					for _, p := range topic.Partitions {
						line(out, fmt.Sprintf("%s-%d", topic.Name, p.PartitionIndex), p.ErrorCode, p.ErrorMessage)
					}
				}
			case "checked": // checked 1 topic: the broker's replica of partition 0 is intact
				c.tellConditions(number(d.CmdArgs[0].Key), wire.ReplicaCondition{Topic: c.img.Topic(d.CmdArgs[1].Key).ID})
			case "assign": // assign 1 dir topic 0,1
				id := number(d.CmdArgs[0].Key)
				req := &wire.AssignReplicasToDirsRequest{BrokerId: id, BrokerEpoch: c.img.Broker(id).Epoch}
				topic := wire.AssignReplicasToDirsRequestTopicData{TopicId: c.img.Topic(d.CmdArgs[2].Key).ID}
				for _, n := range ids(d.CmdArgs[3].Key) {
					topic.Partitions = append(topic.Partitions, wire.AssignReplicasToDirsRequestPartitionData{PartitionIndex: n})
				}
				req.Directories = []wire.AssignReplicasToDirsRequestDirectoryData{{Id: directoriesOf(id, ids(d.CmdArgs[1].Key))[0], Topics: []wire.AssignReplicasToDirsRequestTopicData{topic}}}
				r := c.ask(req).(*wire.AssignReplicasToDirsResponse)
				for _, p := range r.Directories[0].Topics[0].Partitions {
					fmt.Fprintf(out, "%d %v\n", p.PartitionIndex, codeOf(p.ErrorCode))
				}
			case "controller": // controller 1, or controller 1 gone
				if id := number(d.CmdArgs[0].Key); d.HasArg("gone") {
					r := c.ask(&wire.UnregisterControllerRequest{ControllerId: id}).(*wire.UnregisterControllerResponse)
					line(out, "", r.ErrorCode, r.ErrorMessage)
				} else {
					req := &wire.ControllerRegistrationRequest{ControllerId: id, Listeners: []wire.ControllerRegistrationRequestListener{{Name: "CONTROLLER", Host: "h", Port: 9093}}}
					for _, f := range supported() {
						if !d.HasArg("old") {
							req.Features = append(req.Features, wire.ControllerRegistrationRequestFeature{Name: f.Name, MinSupportedVersion: f.MinSupportedVersion, MaxSupportedVersion: f.MaxSupportedVersion})
						}
					}
					r := c.ask(req).(*wire.ControllerRegistrationResponse)
					line(out, "", r.ErrorCode, r.ErrorMessage)
				}
				for _, r := range c.img.Controllers() {
					fmt.Fprintf(out, "  controller %d at %s:%d\n", r.ControllerId, r.EndPoints[0].Host, r.EndPoints[0].Port)
				}
			case "elect": // elect type=1; each line: name partitions
				req := &wire.ElectLeadersRequest{}
				if d.HasArg("type") {
					d.ScanArgs(t, "type", &req.ElectionType)
				}
				for _, f := range lines(d.Input) {
					req.TopicPartitions = append(req.TopicPartitions, wire.ElectLeadersRequestTopicPartitions{Topic: f[0], Partitions: ids(f[1])})
				}
				r := c.ask(req).(*wire.ElectLeadersResponse)
				fmt.Fprintf(out, "%v\n", codeOf(r.ErrorCode))
				for _, topic := range r.ReplicaElectionResults {
					for _, p := range topic.PartitionResult {
						line(out, fmt.Sprintf("%s-%d", topic.Topic, p.PartitionId), p.ErrorCode, p.ErrorMessage)
					}
				}
			case "isr": // isr t-0 1,2 broker=1 epoch=+1 leader=-1 partition=0 stale=2 recovering unknown
				name, n, _ := strings.Cut(d.CmdArgs[0].Key, "-")
				topic := c.img.Topic(name)
				p := topic.Partitions[number(n)]
				data := wire.AlterPartitionRequestPartitionData{PartitionIndex: number(n), LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}
				req := &wire.AlterPartitionRequest{BrokerId: p.Leader}
				plus := func(arg string, to *int32) {
					if d.HasArg(arg) {
						var by int32
						d.ScanArgs(t, arg, &by)
						*to += by
					}
				}
				plus("leader", &data.LeaderEpoch)
				plus("partition", &data.PartitionEpoch)
				plus("index", &data.PartitionIndex)
				if d.HasArg("broker") {
					d.ScanArgs(t, "broker", &req.BrokerId)
				}
				if b := c.img.Broker(req.BrokerId); b != nil {
					req.BrokerEpoch = b.Epoch
				}
				if d.HasArg("old") {
					req.BrokerEpoch--
				}
				stale := int32(-1)
				if d.HasArg("stale") {
					d.ScanArgs(t, "stale", &stale)
				}
				for _, id := range ids(d.CmdArgs[1].Key) {
					s := wire.AlterPartitionRequestBrokerState{BrokerId: id, BrokerEpoch: -1}
					if b := c.img.Broker(id); b != nil {
						s.BrokerEpoch = b.Epoch
					}
					if id == stale {
						s.BrokerEpoch--
					}
					data.NewIsrWithEpochs = append(data.NewIsrWithEpochs, s)
				}
				if d.HasArg("recovering") {
					data.LeaderRecoveryState = metadata.Recovering
				}
				rt := wire.AlterPartitionRequestTopicData{TopicId: topic.ID, Partitions: []wire.AlterPartitionRequestPartitionData{data}}
				if d.HasArg("unknown") {
					rt.TopicId = wire.UUID{9}
				}
				req.Topics = append(req.Topics, rt)
				r := c.ask(req).(*wire.AlterPartitionResponse)
				if r.ErrorCode != 0 {
					fmt.Fprintf(out, "%v\n", codeOf(r.ErrorCode))
					break
				}
				fmt.Fprintf(out, "%v\n", codeOf(r.Topics[0].Partitions[0].ErrorCode))
			case "producers": // producers 1 stale
				req := &wire.AllocateProducerIdsRequest{BrokerId: number(d.CmdArgs[0].Key)}
				if b := c.img.Broker(req.BrokerId); b != nil {
					req.BrokerEpoch = b.Epoch
				}
				if d.HasArg("stale") {
					req.BrokerEpoch--
				}
				r := c.ask(req).(*wire.AllocateProducerIdsResponse)
				fmt.Fprintf(out, "%v %d+%d\n", codeOf(r.ErrorCode), r.ProducerIdStart, r.ProducerIdLen)
			case "feature": // feature name level type
				r := c.ask(&wire.UpdateFeaturesRequest{FeatureUpdates: []wire.UpdateFeaturesRequestFeatureUpdateKey{{Feature: d.CmdArgs[0].Key,
					MaxVersionLevel: int16(number(d.CmdArgs[1].Key)), UpgradeType: int8(number(d.CmdArgs[2].Key))}}}).(*wire.UpdateFeaturesResponse)
				line(out, d.CmdArgs[0].Key, r.ErrorCode, r.ErrorMessage)
			case "team-keys", "quota", "stored", "restore":
				c.teams(d, out)
			case "grant", "revoke":
				c.acls(d, out)
			case "show": // show topic...
				for _, a := range d.CmdArgs {
					topic := c.img.Topic(a.Key)
					if topic == nil {
						fmt.Fprintf(out, "%s does not exist\n", a.Key)
						continue
					}
					for n, p := range topic.Partitions {
						fmt.Fprintf(out, "%s-%d %s\n", a.Key, n, show(p))
					}
				}
				return out.String()
			default:
				t.Fatalf("unknown command %s", d.Cmd)
			}
			changes(out, before, c.img)
			c.showReports(out)
			return out.String()
		})
	})
}

// showReports lets the active brokers report, and writes the changes that follow.
func (c *cluster) showReports(out *strings.Builder) {
	c.replicate()
	for _, b := range c.img.Brokers() {
		if !b.Active() || len(c.dueReports(b.ID)) == 0 {
			continue
		}

		before := c.img
		c.sendReports(b.ID)
		c.replicate()
		if c.img != before {
			fmt.Fprintf(out, "broker %d reports\n", b.ID)
			changes(out, before, c.img)
		}
	}
}

// changes writes what a decision did to brokers, partitions and configs, beyond what a response says.
func changes(out *strings.Builder, before, after *metadata.Image) {
	d := metadata.Diff(before, after)
	for _, t := range d.Deleted {
		fmt.Fprintf(out, "  - %s\n", t.Name)
	}
	for _, id := range d.Brokers {
		b := after.Broker(id)
		if b == nil {
			fmt.Fprintf(out, "  - broker %d\n", id)
			continue
		}
		fmt.Fprintf(out, "  broker %d fenced=%v shutdown=%v\n", id, b.Fenced, b.InControlledShutdown)
	}
	for _, c := range d.Changed {
		for _, n := range c.Partitions {
			was := "new"
			if int(n) < len(c.Before.Partitions) {
				was = show(c.Before.Partitions[n])
			}
			fmt.Fprintf(out, "  %s-%d %s -> %s\n", c.After.Name, n, was, show(c.After.Partitions[n]))
		}
	}
	for _, r := range d.Configs {
		fmt.Fprintf(out, "  config %d '%s' %v\n", r.Type, r.Name, after.Config(r.Type, r.Name))
	}
}

func show(p metadata.Partition) string {
	s := fmt.Sprintf("%v isr=%v leader=%d epoch=%d/%d", p.Replicas, p.ISR, p.Leader, p.LeaderEpoch, p.PartitionEpoch)
	if len(p.ELR) > 0 {
		s += fmt.Sprintf(" elr=%v", p.ELR)
	}
	if len(p.Adding) > 0 {
		s += fmt.Sprintf(" adding=%v", p.Adding)
	}
	if len(p.Removing) > 0 {
		s += fmt.Sprintf(" removing=%v", p.Removing)
	}
	if len(p.LastKnownELR) > 0 {
		s += fmt.Sprintf(" last=%v", p.LastKnownELR)
	}
	if p.Handover {
		s += " handover"
	}
	if p.RecoveryState != metadata.Recovered {
		s += " recovering"
	}
	if slices.ContainsFunc(p.Directories, func(d wire.UUID) bool { return d[15] != 200 }) {
		s += " dirs="
		for _, d := range p.Directories {
			s += fmt.Sprintf("%d ", d[15])
		}
	}
	return s
}

func line(out *strings.Builder, what string, c int16, message *string) {
	fmt.Fprintf(out, "%s %v", what, codeOf(c))
	if message != nil {
		fmt.Fprintf(out, ": %s", *message)
	}
	out.WriteString("\n")
}

func codeOf(c int16) string {
	if c == 0 {
		return "NONE"
	}
	return code.Error(c).Error()
}

func number(s string) int32 {
	n, err := strconv.ParseInt(s, 10, 32)
	if err != nil {
		panic(err)
	}
	return int32(n)
}

func ids(s string) (list []int32) {
	for _, x := range strings.Split(s, ",") {
		if x != "" {
			list = append(list, number(x))
		}
	}
	return list
}

func value(s string) *string {
	if s == "NULL" {
		return nil
	}
	return &s
}

func lines(s string) (all [][]string) {
	for _, l := range strings.Split(s, "\n") {
		if f := strings.Fields(l); len(f) > 0 {
			all = append(all, f)
		}
	}
	return all
}
