package mirror

import (
	"encoding/binary"
	"io"
	"net"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// vendorMock makes the old cluster answer as another vendor's service does, by that vendor's documentation.
type vendorMock struct {
	cluster string
	// versions has the highest version of each request that the service knows. Nil means all.
	versions map[kmsg.Key]int16
	// defaults replace the inherited settings of every topic, and own are added to them.
	defaults, own map[string]string
	// answer may answer a request in the cluster's place.
	answer func(kmsg.Request) kmsg.Response
}

// serve returns the client's end of a connection to a broker.
func (m *vendorMock) serve(broker net.Conn) net.Conn {
	client, own := net.Pipe()
	requests := make(chan []byte, 1000) // a pipe has no buffer, and clients write before they read

	go func() {
		defer close(requests)
		defer broker.Close()
		for frame := readFrame(own); frame != nil; frame = readFrame(own) {
			requests <- frame
		}
	}()
	go func() {
		defer own.Close()
		for frame := range requests {
			if response := m.respond(broker, frame); response == nil || !writeFrame(own, response) {
				return
			}
		}
	}()
	return client
}

func (m *vendorMock) respond(broker net.Conn, frame []byte) []byte {
	r := kbin.Reader{Src: frame}
	request := kmsg.RequestForKey(r.Int16())
	request.SetVersion(r.Int16())

	header := binary.BigEndian.AppendUint32(nil, r.Uint32())
	r.NullableString()
	if request.IsFlexible() {
		kmsg.SkipTags(&r)
	}
	if request.IsFlexible() && request.Key() != kmsg.ApiVersions.Int16() {
		header = append(header, 0)
	}

	if request.ReadFrom(r.Src) != nil {
		return nil
	}
	if q, ok := request.(*kmsg.ApiVersionsRequest); ok { // the broker would refuse the mock's id of the cluster
		q.ClusterID, q.NodeID = nil, -1
		frame = q.AppendTo(frame[:len(frame)-len(r.Src)])
	}

	if m.answer != nil {
		if response := m.answer(request); response != nil {
			response.SetVersion(request.GetVersion())
			return response.AppendTo(header)
		}
	}

	writeFrame(broker, frame)
	answer, response := readFrame(broker), request.ResponseKind()
	if answer == nil || response.ReadFrom(answer[len(header):]) != nil {
		return answer
	}

	m.disguise(response)
	return response.AppendTo(header)
}

func (m *vendorMock) disguise(response kmsg.Response) {
	switch r := response.(type) {
	case *kmsg.ApiVersionsResponse:
		r.SupportedFeatures, r.FinalizedFeatures = nil, nil
		m.limitVersions(r)
	case *kmsg.MetadataResponse:
		r.ClusterID = &m.cluster
	case *kmsg.DescribeConfigsResponse:
		for i, resource := range r.Resources {
			if resource.ResourceType == kmsg.ConfigResourceTypeTopic {
				configs := withConfigs(resource.Configs, m.defaults, kmsg.ConfigSourceDefaultConfig)
				r.Resources[i].Configs = withConfigs(configs, m.own, kmsg.ConfigSourceDynamicTopicConfig)
			}
		}
	}
}

func (m *vendorMock) limitVersions(r *kmsg.ApiVersionsResponse) {
	if m.versions == nil {
		return
	}

	r.ApiKeys = slices.DeleteFunc(r.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		_, known := m.versions[kmsg.Key(k.ApiKey)]
		return !known
	})
	for i, k := range r.ApiKeys {
		r.ApiKeys[i].MaxVersion = min(k.MaxVersion, m.versions[kmsg.Key(k.ApiKey)])
	}
}

type describedConfig = kmsg.DescribeConfigsResponseResourceConfig

func withConfigs(configs []describedConfig, values map[string]string, source kmsg.ConfigSource) []describedConfig {
	for key, value := range values {
		configs = slices.DeleteFunc(configs, func(c describedConfig) bool { return c.Name == key })
		configs = append(configs, describedConfig{Name: key, Value: &value, Source: source})
	}
	return configs
}

func readFrame(conn net.Conn) []byte {
	var size uint32
	if binary.Read(conn, binary.BigEndian, &size) != nil {
		return nil
	}

	frame := make([]byte, size)
	if _, err := io.ReadFull(conn, frame); err != nil {
		return nil
	}
	return frame
}

func writeFrame(conn net.Conn, frame []byte) bool {
	_, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...))
	return err == nil
}
