// Package kafkaproxy makes simulated nodes answer fetches as Apache Kafka does, so that they can stand in for it.
//
// With read_committed, a node leaves out aborted records. Kafka sends them with a list of the aborted transactions, and
// the client has to drop them. The proxy runs on the machine of each node, and restores these records.
package kafkaproxy

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/simnet"
	"leat/tests/sim"
)

// nodePort is where a node listens behind its proxy.
const nodePort = sim.KafkaPort + 1

// Install puts a proxy on sim.KafkaPort of each node, from its next start.
func Install(c *sim.Cluster) {
	for _, n := range c.Nodes() {
		n.Settings.Kafka.Port, n.Settings.Kafka.Address = nodePort, n.Address(sim.KafkaPort)
		n.Sidecar = func(ctx context.Context, host *simnet.Host) {
			listener, err := host.Listen(n.Address(sim.KafkaPort))
			c.Must(err)
			context.AfterFunc(ctx, func() { _ = listener.Close() })
			for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
				go serve(ctx, host, client, n.Address(nodePort)) // it ends with either connection
			}
		}
	}
}

// serve forwards one request at a time, which is also how Kafka handles a connection. Each request has to be answered.
func serve(ctx context.Context, host *simnet.Host, client net.Conn, address string) {
	defer client.Close()
	node, err := host.DialContext(ctx, "tcp", address)
	if err != nil {
		return
	}
	defer node.Close()
	for err == nil {
		err = forward(client, node)
	}
}

func forward(client, node net.Conn) error {
	request, err := readFrame(client)
	if err != nil {
		return err
	}
	response, err := roundTrip(node, request)
	if err == nil && kmsg.Key(binary.BigEndian.Uint16(request)) == kmsg.Fetch {
		response, err = completeFetch(node, request, response)
	}
	if err != nil {
		return err
	}
	return writeFrame(client, response)
}

// completeFetch returns the response to a fetch with the aborted records, which it gets by a second fetch.
func completeFetch(node net.Conn, requestFrame, responseFrame []byte) ([]byte, error) {
	request := &kmsg.FetchRequest{Version: int16(binary.BigEndian.Uint16(requestFrame[2:]))}
	requestHeader, responseHeader := 10+max(0, int(int16(binary.BigEndian.Uint16(requestFrame[8:])))), 4
	if request.IsFlexible() { // each header ends with an empty list of tags
		requestHeader++
		responseHeader++
	}
	committed, all := &kmsg.FetchResponse{Version: request.Version}, &kmsg.FetchResponse{Version: request.Version}
	err := errors.Join(request.ReadFrom(requestFrame[requestHeader:]), committed.ReadFrom(responseFrame[responseHeader:]))
	if err != nil || request.IsolationLevel == 0 || !hasRecords(committed) {
		return responseFrame, err
	}
	request.IsolationLevel, request.MaxWaitMillis = 0, 0
	second, err := roundTrip(node, request.AppendTo(requestFrame[:requestHeader:requestHeader]))
	if err != nil {
		return nil, err
	}
	if err := all.ReadFrom(second[responseHeader:]); err != nil {
		return nil, err
	}
	addAborted(committed, all)
	return committed.AppendTo(responseFrame[:responseHeader:responseHeader]), nil
}

func roundTrip(node net.Conn, request []byte) ([]byte, error) {
	if err := writeFrame(node, request); err != nil {
		return nil, err
	}
	return readFrame(node)
}

func readFrame(from io.Reader) ([]byte, error) {
	var size uint32
	if err := binary.Read(from, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	frame := make([]byte, size)
	_, err := io.ReadFull(from, frame)
	return frame, err
}

func writeFrame(to io.Writer, frame []byte) error {
	_, err := to.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...))
	return err
}
