package node_test

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// A user without permissions for topics, or for groups and transactions, gets the same answer whether the resource exists or not.
func TestAnswersDoNotTellWhatExists(t *testing.T) {
	for _, c := range []struct {
		name   string
		topic  bool                // there is one that mallory may not see
		group  bool                // the same for a group and a transaction
		grants []auth.ResourceType // kinds that mallory may describe, and not change: the answers do not depend on time
	}{
		{"no permissions", true, true, nil},
		{"only for groups and transactions", true, false, []auth.ResourceType{auth.Group, auth.TransactionalID}},
		{"only for topics", false, true, []auth.ResourceType{auth.Topic}},
	} {
		t.Run(c.name, func(t *testing.T) {
			g := guard(t, "SASL_PLAINTEXT")
			admin := g.as(t, "admin", "a")
			admin.createTopic("ready", 1)
			if c.topic {
				admin.createTopic(there, 1)
			}
			until(t, "the coordinators are ready", func() bool { return admin.coordinated(c.group) })
			for _, kind := range c.grants {
				a := ask[*wire.CreateAclsResponse](admin, &wire.CreateAclsRequest{Creations: []wire.CreateAclsRequestAclCreation{{
					ResourceType: int8(kind), ResourceName: "*", ResourcePatternType: 3, Principal: "User:mallory", Host: "*", Operation: int8(auth.Describe), PermissionType: 3}}}, 3)
				if a.Results[0].ErrorCode != 0 {
					t.Fatalf("%+v", a)
				}
			}
			compare(t, g)
		})
	}
}

// Names of the same length. Only the first one may exist.
const there, absent, gone = "there", "wrong", "empty"

// coordinated reports whether there are coordinators. With put, they know a group and a transaction.
func (r *raw) coordinated(put bool) bool {
	for _, kind := range []int8{0, 1} {
		ask[*wire.FindCoordinatorResponse](r, &wire.FindCoordinatorRequest{KeyType: kind, CoordinatorKeys: []string{there}}, 4)
	}
	name := there
	if !put {
		name = "ready"
	}
	group := ask[*wire.OffsetCommitResponse](r, &wire.OffsetCommitRequest{GroupId: name, GenerationIdOrMemberEpoch: -1, Topics: []wire.OffsetCommitRequestOffsetCommitRequestTopic{{
		Name: "ready", Partitions: []wire.OffsetCommitRequestOffsetCommitRequestPartition{{CommittedOffset: 0}}}}}, 8)
	txn := ask[*wire.InitProducerIdResponse](r, &wire.InitProducerIdRequest{TransactionalId: &name, TransactionTimeoutMs: 60_000, ProducerId: -1, ProducerEpoch: -1}, 4)
	return group.Topics[0].Partitions[0].ErrorCode == 0 && txn.ErrorCode == 0
}

// compare asks everything about names that exist and others.
func compare(t *testing.T, g *guarded) {
	var mallory *raw
	answer := func(api wire.API, version int16, number int64, name string) string {
		if mallory == nil {
			mallory = g.as(t, "mallory", "m")
		}
		q := wire.NewRequest(api.Key)
		about(reflect.ValueOf(q).Elem(), number, name)
		mallory.send(q, version)
		a, err := mallory.read(api.Key, version, patience)
		if err != nil {
			mallory = nil
			return "the connection ends"
		}
		return string(bytes.ReplaceAll(a.Append(nil, version), []byte(name), []byte("-")))
	}
	for _, api := range append(wire.APIs(), wire.PrivateAPIs()...) {
		for _, version := range []int16{api.Min, api.Max} {
			for _, number := range []int64{-1, 0, 1, 2, 3, 32} {
				if api.Key == (&wire.ProduceRequest{}).Key() && number == 0 {
					continue // without acks, there is no answer
				}
				var got, want string
				tells := func() bool {
					got, want = answer(api, version, number, there), answer(api, version, number, absent)
					return got != want && want == answer(api, version, number, gone)
				}
				for tries := 1; tells(); tries++ { // once may be a change of the metadata
					if tries == 3 {
						t.Errorf("%s v%d with %d tells what exists: %q, otherwise %q", api.Name, version, number, got, want)
						break
					}
				}
			}
		}
	}
}

// about fills a request. All of its texts are the same, and so are its numbers.
func about(v reflect.Value, number int64, name string) {
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(number)
	case reflect.String:
		v.SetString(name)
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() && f.Name != "Tags" {
				about(v.Field(i), number, name)
			}
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		about(v.Elem(), number, name)
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			v.SetBytes([]byte(name))
			return
		}
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		about(v.Index(0), number, name)
	}
}
