package kafka

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/protocol/record"
)

// decoder returns a record's key and value as text, or nil for one that is missing.
type decoder func(r record.Record) (key, value *string)

// classDecoder decodes as two of Java's classes do.
func classDecoder(key, value string) decoder {
	one := func(class string, b []byte) *string {
		s := string(b)
		switch {
		case b == nil:
			return nil
		case strings.HasSuffix(class, "LongDecoder") && len(b) == 8:
			s = fmt.Sprint(int64(binary.BigEndian.Uint64(b)))
		case strings.HasSuffix(class, "IntegerDecoder") && len(b) == 4:
			s = fmt.Sprint(int32(binary.BigEndian.Uint32(b)))
		}
		return &s
	}
	return func(r record.Record) (*string, *string) { return one(key, r.Key), one(value, r.Value) }
}

// object is a JSON object whose fields keep their order.
type object []field

// field is one field of an object.
type field struct {
	name  string
	value any
}

// MarshalJSON is json.Marshaler.
func (o object) MarshalJSON() ([]byte, error) {
	var b bytes.Buffer
	for i, f := range o {
		b.WriteByte("{,"[min(i, 1)])
		fmt.Fprintf(&b, "%q:", f.name)
		if err := app.Encoder(&b).Encode(f.value); err != nil {
			return nil, err
		}
	}
	b.WriteByte('}')
	return b.Bytes(), nil
}

// text returns the object in one line.
func (o object) text() *string {
	var b strings.Builder
	if err := app.Encoder(&b).Encode(o); err != nil {
		panic(fmt.Sprintf("kafka: a record does not become JSON: %v", err))
	}
	s := strings.TrimSuffix(b.String(), "\n")
	return &s
}

// readRecord reads the key and the value of a record of a coordinator's topic.
func readRecord(r record.Record, key, value interface{ ReadFrom([]byte) error }) error {
	err := key.ReadFrom(r.Key)
	if err == nil && r.Value != nil {
		err = value.ReadFrom(r.Value)
	}
	return err
}

// coordinated returns the key and the value of a record of a coordinator's topic as JSON.
func coordinated(r record.Record, kind int, key object, version int16, value object) (*string, *string) {
	text := object{{"version", fmt.Sprint(version)}, {"data", value}}.text()
	if r.Value == nil {
		*text = "<DELETE>"
	}
	return object{{"type", fmt.Sprint(kind)}, {"data", key}}.text(), text
}

// skipped describes a record that is unknown or cannot be decoded.
func skipped(r record.Record, err error) (*string, *string) {
	s := fmt.Sprintf("Error at offset %d, skipping.", r.Offset)
	switch {
	case err != nil:
		s += " " + err.Error()
	case len(r.Key) >= 2:
		s = fmt.Sprintf("Unknown record type %d at offset %d, skipping.", int16(binary.BigEndian.Uint16(r.Key)), r.Offset)
	}
	return &s, nil
}

// offsetsDecoder decodes the records of __consumer_offsets: offsets, and groups of the classic protocol.
func offsetsDecoder(r record.Record) (key, value *string) {
	kind := -1
	if len(r.Key) >= 2 {
		kind = int(binary.BigEndian.Uint16(r.Key))
	}
	switch kind {
	case 0, 1:
		var k kmsg.OffsetCommitKey
		var v kmsg.OffsetCommitValue
		if err := readRecord(r, &k, &v); err != nil {
			return skipped(r, err)
		}
		return coordinated(r, kind, object{{"group", k.Group}, {"topic", k.Topic}, {"partition", k.Partition}}, v.Version, offsetValue(v))
	case 2:
		var k kmsg.GroupMetadataKey
		var v kmsg.GroupMetadataValue
		if err := readRecord(r, &k, &v); err != nil {
			return skipped(r, err)
		}
		return coordinated(r, kind, object{{"group", k.Group}}, v.Version, groupValue(v))
	}
	return skipped(r, nil)
}

// offsetValue returns a committed offset as JSON.
func offsetValue(v kmsg.OffsetCommitValue) object {
	o := object{{"offset", v.Offset}}
	if v.Version >= 3 {
		o = append(o, field{"leaderEpoch", v.LeaderEpoch})
	}
	o = append(o, field{"metadata", v.Metadata}, field{"commitTimestamp", v.CommitTimestamp})
	if v.Version == 1 {
		o = append(o, field{"expireTimestamp", v.ExpireTimestamp})
	}
	if v.Version >= 4 && v.TopicID != [16]byte{} {
		o = append(o, field{"topicId", base64.RawURLEncoding.EncodeToString(v.TopicID[:])})
	}
	return o
}

// groupValue returns a group of the classic protocol as JSON, with the metadata of consumers decoded.
func groupValue(v kmsg.GroupMetadataValue) object {
	members := []object{}
	for _, m := range v.Members {
		var subscription, assignment any = m.Subscription, m.Assignment
		var s kmsg.ConsumerMemberMetadata
		var a kmsg.ConsumerMemberAssignment
		if v.ProtocolType == "consumer" && s.ReadFrom(m.Subscription) == nil {
			subscription = subscriptionValue(s)
		}
		if v.ProtocolType == "consumer" && a.ReadFrom(m.Assignment) == nil {
			topics := []object{}
			for _, t := range a.Topics {
				topics = append(topics, object{{"topic", t.Topic}, {"partitions", t.Partitions}})
			}
			assignment = object{{"assignedPartitions", topics}, {"userData", a.UserData}}
		}
		members = append(members, object{
			{"memberId", m.MemberID}, {"groupInstanceId", m.InstanceID}, {"clientId", m.ClientID}, {"clientHost", m.ClientHost},
			{"rebalanceTimeout", m.RebalanceTimeoutMillis}, {"sessionTimeout", m.SessionTimeoutMillis}, {"subscription", subscription}, {"assignment", assignment},
		})
	}
	return object{
		{"protocolType", v.ProtocolType}, {"generation", v.Generation}, {"protocol", v.Protocol}, {"leader", v.Leader},
		{"currentStateTimestamp", v.CurrentStateTimestamp}, {"members", members},
	}
}

// subscriptionValue returns the subscription of a consumer as JSON.
func subscriptionValue(s kmsg.ConsumerMemberMetadata) object {
	owned := []object{}
	for _, t := range s.OwnedPartitions {
		owned = append(owned, object{{"topic", t.Topic}, {"partitions", t.Partitions}})
	}
	all := object{{"topics", s.Topics}, {"userData", s.UserData}, {"ownedPartitions", owned}, {"generationId", s.Generation}, {"rackId", s.Rack}}
	return all[:min(2+int(s.Version), len(all))] // each version has added one
}

// transactionsDecoder decodes the records of __transaction_state.
func transactionsDecoder(r record.Record) (key, value *string) {
	if len(r.Key) < 2 || binary.BigEndian.Uint16(r.Key) != 0 {
		return skipped(r, nil)
	}
	var k kmsg.TxnMetadataKey
	var v kmsg.TxnMetadataValue
	if err := readRecord(r, &k, &v); err != nil {
		return skipped(r, err)
	}
	return coordinated(r, 0, object{{"transactionalId", k.TransactionalID}}, v.Version, transactionValue(v))
}

// transactionValue returns a transaction as JSON.
func transactionValue(v kmsg.TxnMetadataValue) object {
	o := object{{"producerId", v.ProducerID}}
	add := func(name string, set bool, value any) {
		if set && v.Version >= 1 {
			o = append(o, field{name, value})
		}
	}
	add("previousProducerId", v.PreviousProducerID != -1, v.PreviousProducerID)
	add("nextProducerId", v.NextProducerID != -1, v.NextProducerID)
	o = append(o, field{"producerEpoch", v.ProducerEpoch})
	add("nextProducerEpoch", v.NextProducerEpoch != -1, v.NextProducerEpoch)
	topics := []object{}
	for _, t := range v.Topics {
		topics = append(topics, object{{"topic", t.Topic}, {"partitionIds", t.Partitions}})
	}
	o = append(o,
		field{"transactionTimeoutMs", v.TimeoutMillis}, field{"transactionStatus", int8(v.State)}, field{"transactionPartitions", topics},
		field{"transactionLastUpdateTimestampMs", v.LastUpdateTimestamp}, field{"transactionStartTimestampMs", v.StartTimestamp},
	)
	add("clientTransactionVersion", v.ClientTransactionVersion != 0, v.ClientTransactionVersion)
	return o
}
