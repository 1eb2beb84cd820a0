package wire

import (
	"bytes"
	"encoding/hex"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
)

// privateVector is a private message with the bytes that every version of Klamm writes for it.
type privateVector struct {
	kind    uint8 // 0 for a request, 1 for a response
	key     int16
	message Message
	hex     string // spaces separate the fields
}

func (v privateVector) bytes() []byte {
	b, err := hex.DecodeString(strings.ReplaceAll(v.hex, " ", ""))
	if err != nil {
		panic(err)
	}
	return b
}

var directory = UUID{0: 0xaa, 15: 0xbb}

const directoryHex = "aa0000000000000000000000000000bb"

var privateVectors = []privateVector{
	{0, 1000, &MeetRequest{ClusterId: "c", NodeId: 2, DirectoryId: directory, HasData: true, LeaderId: 1, LeaderEpoch: 7,
		Voters: []MeetRequestVoter{{VoterId: 1, VoterDirectoryId: directory, Endpoints: []MeetRequestEndpoint{{Name: "C", Host: "h", Port: 0x9093}}}}},
		"0263 00000002 " + directoryHex + " 00000000000000000000000000000000 01 02 00000001 " + directoryHex + " 02 0243 0268 9093 00 00 00000001 00000007 00"},
	{1, 1000, &MeetResponse{ErrorCode: 31, NodeId: 3, LeaderId: -1, LeaderEpoch: -1, Voters: []MeetResponseVoter{}},
		"001f 00 01 00000003 00000000000000000000000000000000 00000000000000000000000000000000 00 01 ffffffff ffffffff 00"},
	{0, 1001, &RaftRequest{ClusterId: "c", SenderId: 2, SenderDirectoryId: directory, Messages: []RaftRequestMessage{{Data: []byte{8, 3}}, {Data: []byte{}}}},
		"0263 00000002 " + directoryHex + " 00000000000000000000000000000000 03 03 0803 00 01 00 00"},
	{1, 1001, &RaftResponse{ErrorCode: 104}, "0068 00 00"},
	{0, 1002, &FindTransactionsRequest{Shards: []FindTransactionsRequestShard{{PartitionIndex: 3, LeaderEpoch: 7}}, Transactions: []FindTransactionsRequestTransaction{{ProducerId: 9, TopicName: "t", PartitionIndex: 1}}},
		"02 00000003 00000007 00 02 0000000000000009 0274 00000001 00 00"},
	{1, 1002, &FindTransactionsResponse{ErrorCode: 16, Known: []int32{1}}, "0010 02 00000001 00"},
	{0, 1003, &ReportLoadRequest{BrokerId: 2, BrokerEpoch: 7,
		Directories: []ReportLoadRequestDirectory{{Id: directory, Path: "d", Capacity: 9, Free: 8}},
		Replicas: []ReportLoadRequestReplica{{TopicId: directory, PartitionIndex: 1, FutureDirectory: -1, Bytes: 3,
			BytesIn: 4, BytesOut: 5}}},
		"00000002 0000000000000007 02 " + directoryHex + " 0264 0000000000000009 0000000000000008 00 " +
			"02 " + directoryHex + " 00000001 0000 ffff 0000000000000003 0000000000000000 0000000000000004 " +
			"0000000000000005 00 00"},
	{1, 1003, &ReportLoadResponse{IntervalMs: 3, SendRate: 1, ReceiveRate: 2,
		Moves: []ReportLoadResponseMove{{TopicId: directory, Path: "d"}}},
		"0000 00000003 0000000000000001 0000000000000002 02 " + directoryHex + " 00000000 0264 00 00"},
	{0, 1004, &DescribeBalancerRequest{}, "00"},
	{1, 1004, &DescribeBalancerResponse{Status: []byte("{}")}, "03 7b7d 00"},
	{0, 1005, &ReportTeamsRequest{BrokerId: 2, Teams: []ReportTeamsRequestTeam{{Name: "t",
		Demands: []ReportTeamsRequestDemand{{Rate: 2, Throttled: true}},
		Sizes:   []ReportTeamsRequestSize{{TopicId: directory, PartitionIndex: 1, Bytes: 3}}}}},
		"00000002 02 0274 02 4000000000000000 01 00 02 " + directoryHex + " 00000001 0000000000000003 00 00 00"},
	{1, 1005, &ReportTeamsResponse{Teams: []ReportTeamsResponseTeam{{Name: "t", Stored: 3, Complete: true,
		Grants: []ReportTeamsResponseGrant{{Share: 2, Fallback: 1, Used: 4}}}}},
		"02 0274 0000000000000003 01 02 4000000000000000 3ff0000000000000 4010000000000000 00 00 00"},
	{0, 1006, &AlterTierRequest{BrokerId: 2, BrokerEpoch: 7, LeaderEpoch: 3, Action: 1, Previous: 4, Entry: []byte{9},
		NextProducerId: 5, AboveEpoch: 6},
		"00000002 0000000000000007 00000003 01 0000000000000004 0209 0000000000000005 00000006 00"},
	{1, 1006, &AlterTierResponse{}, "00"},
	{0, 1007, &AlterBackupRequest{BrokerId: 2, BrokerEpoch: 7, Change: []byte("{}")}, "00000002 0000000000000007 03 7b7d 00"},
	{1, 1007, &AlterBackupResponse{Point: 9}, "0000000000000009 00"},
	{0, 1009, &ReadReplicaRequest{TopicId: directory, PartitionIndex: 1, LeaderEpoch: 2, FromOffset: 3, ToOffset: 4},
		directoryHex + " 00000001 00000002 0000000000000003 0000000000000004 00"},
	{1, 1009, &ReadReplicaResponse{StartOffset: 1, NextOffset: 2, EpochBefore: 3, CleanedLeast: 4, CleanedMost: 5, CleanedPurged: 6,
		CleanedVersion: 7, Aborted: []ReadReplicaResponseAborted{{ProducerId: 8, FirstOffset: 9, MarkerOffset: 10}}, Batches: []byte{11}},
		"0000 0000000000000001 0000000000000002 00000003 0000000000000004 0000000000000005 0000000000000006 0000000000000007 " +
			"02 0000000000000008 0000000000000009 000000000000000a 00 02 0b 00"},
	{0, 1008, &BackupStepRequest{Step: []byte("{}")}, "03 7b7d 00"},
	{1, 1008, &BackupStepResponse{ErrorCode: 31, Result: []byte("{}")}, "001f 00 03 7b7d 00"},
	{0, 1010, &AlterErasureRequest{BrokerId: 2, BrokerEpoch: 7, Command: []byte("{}")}, "00000002 0000000000000007 03 7b7d 00"},
	{1, 1010, &AlterErasureResponse{Erasure: 9}, "0000000000000009 00"},
}

// Nodes of different versions must understand each other, so the bytes of a version never change.
func TestPrivateMessagesKeepTheirFormat(t *testing.T) {
	seen := map[int16]int{}
	for _, v := range privateVectors {
		seen[v.key]++
		if got := v.message.Append(nil, 0); !bytes.Equal(got, v.bytes()) {
			t.Errorf("%T encodes to %x, want %s", v.message, got, v.hex)
		}
		m := messageFor(v.kind, v.key)
		d := NewDecoder(v.bytes())
		if m.Decode(&d, 0); d.Done() != nil {
			t.Errorf("%T: %v", v.message, d.Done())
		}
		if !reflect.DeepEqual(m, v.message) {
			t.Errorf("%s decodes to %+v, want %+v", v.hex, m, v.message)
		}
	}
	for _, api := range PrivateAPIs() {
		if seen[api.Key] != 2 {
			t.Errorf("%s needs a vector for its request and one for its response", api.Name)
		}
	}
}

func TestPrivateMessagesSurviveARoundTrip(t *testing.T) {
	for _, api := range PrivateAPIs() {
		if api.Key < FirstPrivate || NewRequest(api.Key) == nil || NewResponse(api.Key) == nil {
			t.Fatalf("API %d (%s) is not complete", api.Key, api.Name)
		}
		if known, ok := APIOf(api.Key); !ok || known != api {
			t.Errorf("APIOf(%d) returns %+v, want %+v", api.Key, known, api)
		}
		for seed := range uint64(200) {
			r := rand.New(rand.NewPCG(seed, uint64(api.Key)))
			for v := api.Min; v <= api.Max; v++ {
				for _, m := range []Message{NewRequest(api.Key), NewResponse(api.Key)} {
					random(reflect.ValueOf(m).Elem(), r)
					b := m.Append(nil, v)
					again := reflect.New(reflect.TypeOf(m).Elem()).Interface().(Message)
					d := NewDecoder(b)
					again.Decode(&d, v)
					if err := d.Done(); err != nil {
						t.Fatalf("seed %d: %T v%d: %v of our own %x", seed, m, v, err, b)
					}
					if got := again.Append(nil, v); !bytes.Equal(got, b) {
						t.Fatalf("seed %d: %T v%d: %x came back as %x", seed, m, v, b, got)
					}
				}
			}
		}
	}
}

func TestPrivateAPIsAreNotKafkas(t *testing.T) {
	for _, api := range APIs() {
		if api.Key >= FirstPrivate {
			t.Errorf("APIs returns %s, which is private", api.Name)
		}
	}
	if _, ok := APIOf(FirstPrivate + int16(len(PrivateAPIs()))); ok {
		t.Error("the key after the last private API is known")
	}
}
