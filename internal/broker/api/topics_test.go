package api

import (
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// clusterOf is an image of one live broker that leads topics of so many partitions.
func clusterOf(t *testing.T, topics map[string]int) *metadata.Image {
	t.Helper()
	broker := &wire.RegisterBrokerRecord{}
	broker.Default()
	broker.BrokerId, broker.BrokerEpoch, broker.Fenced = 1, 1, false
	records := []metadata.Record{broker}
	n := byte(0)
	for name, partitions := range topics {
		n++
		id := wire.UUID{n}
		records = append(records, &wire.TopicRecord{Name: name, TopicId: id})
		for i := range partitions {
			p := &wire.PartitionRecord{}
			p.Default()
			p.PartitionId, p.TopicId, p.Replicas, p.Isr, p.Leader = int32(i), id, []int32{1}, []int32{1}, 1
			records = append(records, p)
		}
	}
	image, _, err := metadata.New("cluster").Apply(records, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	return image
}

func openTopics(t *testing.T) *topicAPIs {
	t.Helper()
	keys, err := config.NewSet(ConfigKeys())
	if err != nil {
		t.Fatal(err)
	}
	_, apis := newCluster(t, nil)
	return &topicAPIs{endpoints: apis.metadata.endpoints, permissions: permissions{authorizer: auth.Open{}}, settings: settings{nodeID: 1, keys: keys}}
}

// The pages of DescribeTopicPartitions, each begun where the one before ended, name every partition once
// and in order, whatever a page holds.
func TestPagesOfTopicPartitionsNameEachPartitionOnce(t *testing.T) {
	b, c := openTopics(t), &rpc.Call{Conn: &rpc.Conn{}}
	topics := map[string]int{"a": 3, "b": 1, "c": 5}
	image := clusterOf(t, topics)
	var want []string
	for _, name := range []string{"a", "b", "c"} {
		for i := range topics[name] {
			want = append(want, fmt.Sprint(name, i))
		}
	}
	for limit := int32(1); limit < 12; limit++ {
		for _, named := range [][]string{nil, {"c", "a", "b", "a"}} {
			q := &wire.DescribeTopicPartitionsRequest{ResponsePartitionLimit: limit}
			for _, n := range named {
				q.Topics = append(q.Topics, wire.DescribeTopicPartitionsRequestTopicRequest{Name: n})
			}
			var got []string
			for range len(want) + 1 {
				a := b.topicPage(image, c, q)
				page := 0
				for _, x := range a.Topics {
					if x.ErrorCode != 0 {
						t.Fatalf("limit %d: topic %s fails with %v", limit, *x.Name, code.Error(x.ErrorCode))
					}
					for _, p := range x.Partitions {
						got = append(got, fmt.Sprint(*x.Name, p.PartitionIndex))
						page++
					}
				}
				if page > int(limit) {
					t.Errorf("limit %d: a page of %d partitions", limit, page)
				}
				if a.NextCursor == nil {
					break
				}
				q.Cursor = &wire.DescribeTopicPartitionsRequestCursor{TopicName: a.NextCursor.TopicName, PartitionIndex: a.NextCursor.PartitionIndex}
			}
			if !slices.Equal(got, want) {
				t.Errorf("limit %d: %v, want %v", limit, got, want)
			}
		}
	}
}

// A cursor that the request does not cover, and one that is no place, fail every topic.
func TestPagesRefuseCursorsThatLeadNowhere(t *testing.T) {
	b, c := openTopics(t), &rpc.Call{Conn: &rpc.Conn{}}
	image := clusterOf(t, map[string]int{"a": 3})
	for _, cursor := range []wire.DescribeTopicPartitionsRequestCursor{{TopicName: "b"}, {TopicName: "a", PartitionIndex: -1}} {
		a := b.topicPage(image, c, &wire.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 9, Cursor: &cursor, Topics: []wire.DescribeTopicPartitionsRequestTopicRequest{{Name: "a"}}})
		if len(a.Topics) != 1 || code.Error(a.Topics[0].ErrorCode) != code.InvalidRequest {
			t.Errorf("cursor %+v: %+v", cursor, a.Topics)
		}
	}
	beyond := wire.DescribeTopicPartitionsRequestCursor{TopicName: "a", PartitionIndex: 7}
	a := b.topicPage(image, c, &wire.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 9, Cursor: &beyond})
	if len(a.Topics) != 1 || len(a.Topics[0].Partitions) != 0 || a.NextCursor != nil {
		t.Errorf("a cursor behind the last partition: %+v", a)
	}
}

// Metadata names a topic once however often it is asked for; with one id in the request only ids count.
func TestMetadataAnswersEachTopicOnce(t *testing.T) {
	a, b := "a", "b"
	id := wire.UUID{7}
	type topic = wire.MetadataRequestMetadataRequestTopic
	for _, test := range []struct {
		asked []topic
		want  string
	}{
		{nil, ""}, {[]topic{{Name: &a}}, "a "}, {[]topic{{Name: &a}, {Name: &b}, {Name: &a}}, "a b "}, {[]topic{{Name: &a}, {TopicId: id}, {TopicId: id, Name: &b}}, "id "},
	} {
		got := ""
		for _, x := range askedTopics(test.asked) {
			if x.Name != nil {
				got += *x.Name + " "
			} else {
				got += "id "
			}
		}
		if got != test.want {
			t.Errorf("%v: %q, want %q", test.asked, got, test.want)
		}
	}
}

// Every row of the table has a handler, and versions that the wire knows.
func TestRowsAreCompleteAndInOrder(t *testing.T) {
	before := int16(-1)
	for _, r := range new(domains).rows(nil) {
		if r.Key <= before || r.Handle == nil && r.Run == nil {
			t.Errorf("row %d (%s) is out of order, or lacks its handler", r.Key, r.Name)
		}
		before = r.Key
		known, ok := wire.APIOf(r.Key)
		if !ok || known.Name != r.Name || r.Min < known.Min || r.Max > known.Max {
			t.Errorf("%s %d-%d is not what the wire knows: %+v", r.Name, r.Min, r.Max, known)
		}
	}
}

// deletesOnly is an authorizer that allows nobody to read.
type deletesOnly struct{ auth.Open }

// Allowed implements auth.Authorizer.
func (deletesOnly) Allowed(_ auth.Subject, _ net.Addr, op auth.Operation, _ auth.ResourceType, _ string) bool {
	return op != auth.Read
}

func TestNobodyReadsADeletedTopicByRestoringItUnderAnotherName(t *testing.T) {
	api, c := openTopics(t), &rpc.Call{Conn: &rpc.Conn{}}
	api.permissions = (&Deps{Authorizer: deletesOnly{}}).permissions()
	for name, want := range map[string]code.Error{"secret": code.None, "mine": code.TopicAuthorizationFailed} {
		q := &wire.CreateTopicsRequestCreatableTopic{Name: name, Tags: &wire.Tags{Fields: []wire.Tag{{ID: tagged.RestoreFrom, Data: []byte("secret/AAAAAAAAAAAAAAAAAAAAAQ")}}}}
		if err := api.restorable(c, q); code.Of(err) != want {
			t.Errorf("restored as %s: %v, want %v", name, err, want)
		}
	}
}

// As in Kafka, a client that may not describe a topic learns from its id that it exists, and nothing else.
func TestMetadataByIDHidesNames(t *testing.T) {
	c, _ := newCluster(t, map[string]int{"secret": 1})
	c.Authorizer = &checks{refuses: []auth.ResourceType{auth.Topic}, made: map[access]bool{}}
	id := c.seen.Topic("secret").ID
	q := &wire.MetadataRequest{Topics: []wire.MetadataRequestMetadataRequestTopic{{TopicId: id}, {TopicId: wire.UUID{99}}}}
	a := c.apis().metadata.metadata(t.Context(), callOf(q, 12), q, nil).(*wire.MetadataResponse)
	for i, want := range []code.Error{code.TopicAuthorizationFailed, code.UnknownTopicId} {
		if got := a.Topics[i]; got.ErrorCode != int16(want) || got.Name != nil || got.Partitions != nil {
			t.Errorf("topic %s: %+v, want %v", got.TopicId, got, want)
		}
	}
}
