//go:build linux

package main

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// queueClient is one connection to a work queue. One goroutine uses it, and any may close it.
type queueClient interface {
	// produce sends jobs in one call, and waits until they are durable.
	produce(jobs [][]byte) error
	// exchange acknowledges the jobs of the last call, and waits for up to limit new ones. It returns their send times.
	exchange(limit int) ([]time.Duration, error)
	io.Closer
}

// workerWait is how long a call waits for jobs, in milliseconds.
const workerWait = "10000"

// busEpoch is the origin of the times in jobs.
var busEpoch = time.Now()

// newJob returns about 64 bytes of JSON, with the present time after an @.
func newJob() []byte {
	return fmt.Appendf(nil, `{"item":"a lamp for the garden","sent":"@%020d"}`, time.Since(busEpoch))
}

// sendTimes returns the times of the jobs in a text.
func sendTimes(text []byte) (times []time.Duration) {
	for _, rest := range bytes.Split(text, []byte("@"))[1:] {
		if n, err := strconv.ParseInt(string(rest[:min(len(rest), 20)]), 10, 64); err == nil {
			times = append(times, time.Duration(n))
		}
	}
	return times
}

// wire is a connection with a buffer for reading.
type wire struct {
	net.Conn
	in *bufio.Reader
}

func dialWire(address string) (wire, error) {
	conn, err := net.Dial("tcp", address)
	return wire{conn, bufio.NewReader(conn)}, err
}

// line reads a line, and returns it without its end.
func (w wire) line() (string, error) {
	text, err := w.in.ReadString('\n')
	return strings.TrimRight(text, "\r\n"), err
}

// payload reads as many bytes as a text says, and the end of their line.
func (w wire) payload(size string) ([]byte, error) {
	n, err := strconv.Atoi(size)
	if err != nil {
		return nil, err
	}
	text := make([]byte, n+2)
	_, err = io.ReadFull(w.in, text)
	return text[:n], err
}

// leatQueue uses the group "workers" of a topic.
type leatQueue struct {
	wire
	topic      string
	partitions int
	receipts   [][]byte // with their quotes
}

func (c *leatQueue) call(request []byte) ([]byte, error) {
	if _, err := c.Write(request); err != nil {
		return nil, err
	}
	response, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = errors.New("leat: " + clip(body))
	}
	return body, err
}

// produce puts neighbouring jobs in different partitions, as single calls would.
func (c *leatQueue) produce(jobs [][]byte) error {
	path, body := "/broker/topics/"+c.topic+"/produce", jobs[0]
	if len(jobs) > 1 {
		path, body = path+"-ndjson?envelope=1", nil
		for i, job := range jobs {
			body = fmt.Appendf(body, "{\"partition\":%d,\"value\":%s}\n", i%c.partitions, job)
		}
	}
	_, err := c.call(post(path, body))
	return err
}

// takeReceipts returns a body that has the receipts of the last jobs in a field.
func (c *leatQueue) takeReceipts(field string) []byte {
	body := fmt.Appendf(nil, `{%q:[%s]}`, field, bytes.Join(c.receipts, []byte(",")))
	c.receipts = c.receipts[:0]
	return body
}

func (c *leatQueue) exchange(limit int) ([]time.Duration, error) {
	path := "/broker/queue/" + c.topic + "/workers?wait_ms=" + workerWait + "&limit=" + strconv.Itoa(limit)
	request := get(path)
	if len(c.receipts) > 0 {
		request = post(path, c.takeReceipts("ack"))
	}
	answer, err := c.call(request)
	for _, rest := range bytes.Split(answer, []byte(`"receipt":`))[1:] {
		c.receipts = append(c.receipts, rest[:bytes.IndexByte(rest[1:], '"')+2])
	}
	return sendTimes(answer), err
}

// redisQueue uses the group "workers" of a stream.
type redisQueue struct {
	wire
	stream string
	ids    []string
}

// call sends commands at once, and returns the strings in their replies.
func (c *redisQueue) call(commands ...[]byte) (texts []string, _ error) {
	if _, err := c.Write(bytes.Join(commands, nil)); err != nil {
		return nil, err
	}
	for left := len(commands); left > 0; left-- {
		line, err := c.line()
		switch {
		case err != nil:
			return nil, err
		case line[0] == '-':
			return nil, errors.New("redis: " + line)
		case line[0] == '*':
			n, _ := strconv.Atoi(line[1:])
			left += max(0, n)
		case line[0] == '$' && line != "$-1":
			text, err := c.payload(line[1:])
			if err != nil {
				return nil, err
			}
			texts = append(texts, string(text))
		}
	}
	return texts, nil
}

func (c *redisQueue) produce(jobs [][]byte) error {
	var commands [][]byte
	for _, job := range jobs {
		commands = append(commands, redisCommand("XADD", c.stream, "*", "d", string(job)))
	}
	_, err := c.call(commands...)
	return err
}

func (c *redisQueue) exchange(limit int) (times []time.Duration, _ error) {
	if len(c.ids) > 0 {
		if _, err := c.call(redisCommand(append([]string{"XACK", c.stream, "workers"}, c.ids...)...)); err != nil {
			return nil, err
		}
	}
	texts, err := c.call(redisCommand("XREADGROUP", "GROUP", "workers", c.LocalAddr().String(), "COUNT",
		strconv.Itoa(limit), "BLOCK", workerWait, "STREAMS", c.stream, ">"))
	c.ids = c.ids[:0]
	for i := 1; i+2 < len(texts); i += 3 { // the name of the stream, and then the ID, field and value of each job
		c.ids, times = append(c.ids, texts[i]), append(times, sendTimes([]byte(texts[i+2]))...)
	}
	return times, err
}

// natsQueue uses a pull consumer of natsStream. It takes one job a call.
type natsQueue struct {
	wire
	consumer, inbox string
	ack             string // the subject that acknowledges the last job
}

func newNatsQueue(w wire, consumer string) (*natsQueue, error) {
	_, port, _ := net.SplitHostPort(w.LocalAddr().String())
	c := &natsQueue{wire: w, consumer: consumer, inbox: "_INBOX." + consumer + port}
	_, err := fmt.Fprintf(w, "%sSUB %s 1\r\n", natsConnect, c.inbox)
	return c, err
}

// call sends a request, and returns the body of the reply and the subject that answers it, if there is one.
func (c *natsQueue) call(subject string, body []byte) (reply []byte, answerTo string, _ error) {
	if _, err := fmt.Fprintf(c, "PUB %s %s %d\r\n%s\r\n", subject, c.inbox, len(body), body); err != nil {
		return nil, "", err
	}
	for {
		line, err := c.line()
		if line == "PING" {
			_, err = io.WriteString(c, "PONG\r\n")
		}
		if err != nil || strings.HasPrefix(line, "-ERR") {
			return nil, "", cmp.Or(err, errors.New("nats: "+line))
		}
		if words := strings.Fields(line); len(words) >= 4 && words[0] == "MSG" {
			reply, err = c.payload(words[len(words)-1])
			return reply, strings.Join(words[3:len(words)-1], ""), err
		}
	}
}

func (c *natsQueue) produce(jobs [][]byte) error {
	for _, job := range jobs {
		reply, _, err := c.call(natsStream, job)
		if err = cmp.Or(err, natsAnswers{}.check(reply)); err != nil {
			return err
		}
	}
	return nil
}

func (c *natsQueue) exchange(int) ([]time.Duration, error) {
	if c.ack != "" {
		if _, _, err := c.call(c.ack, nil); err != nil {
			return nil, err
		}
	}
	job, ack, err := c.call("$JS.API.CONSUMER.MSG.NEXT."+natsStream+"."+c.consumer, []byte(`{"batch":1}`))
	c.ack = ack
	return sendTimes(job), err
}
